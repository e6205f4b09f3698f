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
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/deno
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          pattern: serf-*
          path: dist/executables
          merge-multiple: true
      - name: Pack, also for systems with RPM
        run: |
          command -v rpmbuild || { sudo apt-get update && sudo apt-get install --yes rpm; }
          deno task release -executables=dist/executables -tag="$GITHUB_REF_NAME"
          cp dist/release/*.cdx.json dist/sbom.cdx.json
      # A private repository has attestations only with GitHub Enterprise Cloud.
      - name: Sign where each file comes from, the sums among them
        if: ${{ !github.event.repository.private }}
        id: provenance
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: dist/release/*
      - name: Sign what the archives consist of
        if: ${{ !github.event.repository.private }}
        uses: actions/attest@1e69f48acb82d1966a394da916b4c1698aa569d6 # v4.2.2
        with:
          subject-path: |
            dist/release/*.tar.gz
            dist/release/*.zip
            dist/release/*.deb
            dist/release/*.rpm
          sbom-path: dist/sbom.cdx.json
      - name: Add the signature, for verification offline
        if: ${{ !github.event.repository.private }}
        run: cp "$PROVENANCE" dist/release/provenance.sigstore.jsonl
        env:
          PROVENANCE: ${{ steps.provenance.outputs.bundle-path }}
      - name: Publish
        run: gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes dist/release/*
        env:
          GH_TOKEN: ${{ github.token }}
