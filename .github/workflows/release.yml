# Runs all checks of ci.yml for the tag that was pushed, and publishes the executables
# that have passed them. Actions are named by commit, since a tag can be moved;
# .github/dependabot.yml proposes newer ones.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  publish:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      # To make the release, with the token of this run.
      contents: write
      # To sign, as this workflow, where each file comes from.
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
      - uses: denoland/setup-deno@e95548e56dfa95d4e1a28d6f422fafe75c4c26fb # v2.0.3
        with:
          deno-version: 2.9.6
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          pattern: serf-*
          path: dist/executables
          merge-multiple: true
      - name: Pack, also for systems with RPM
        run: |
          command -v rpmbuild || { sudo apt-get update && sudo apt-get install --yes rpm; }
          deno task release -executables=dist/executables -tag="$GITHUB_REF_NAME"
          cp dist/release/*.cdx.json dist/sbom.cdx.json
      - name: Sign where each file comes from, the sums among them
        id: provenance
        uses: actions/attest-build-provenance@e8998f949152b193b063cb0ec769d69d929409be # v2.4.0
        with:
          subject-path: dist/release/*
      - name: Sign what the archives consist of
        uses: actions/attest-sbom@bd218ad0dbcb3e146bd073d1d9c6d78e08aa8a0b # v2.4.0
        with:
          subject-path: |
            dist/release/*.tar.gz
            dist/release/*.zip
            dist/release/*.deb
            dist/release/*.rpm
          sbom-path: dist/sbom.cdx.json
      - name: Publish
        run: |
          cp "$PROVENANCE" "dist/release/provenance.sigstore.jsonl"
          gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/release/*
        env:
          GH_TOKEN: ${{ github.token }}
          PROVENANCE: ${{ steps.provenance.outputs.bundle-path }}
