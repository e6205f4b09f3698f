name: deno
description: Installs the Deno that build/deno/package.json names.

runs:
  using: composite
  steps:
    - id: pinned
      shell: bash
      run: node -p '"version=" + require("./build/deno/package.json").dependencies.deno' >> "$GITHUB_OUTPUT"
    - uses: denoland/setup-deno@667a34cdef165d8d2b2e98dde39547c9daac7282 # v2.0.4
      with:
        deno-version: ${{ steps.pinned.outputs.version }}
