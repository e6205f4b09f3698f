# Checks each push: the whole suite on Linux, the short tier on macOS, and the executable of
# each system on that system. release.yml calls this workflow, and publishes the executables
# that have passed.
name: ci

on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  suite:
    runs-on: ubuntu-24.04
    container:
      # HashiCorp's agent, which the tests talk to, is a package of Debian's.
      image: node:26-bookworm@sha256:b7087bc4d973034b30854b378ba107f9fab622b47514cb7e2592e41b8bab8d49
      # Tests make namespaces, mount disks and disturb networks, and leave orphans to reap.
      options: --privileged --init
    # Leaves time for the report after a job has hung for its hour.
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # Tests of upgrades build the earlier releases.
          fetch-depth: 0
      - name: Let root read the history, which belongs to the runner's user
        run: git config --system --add safe.directory '*'
      - run: .ci/run

  macos:
    runs-on: macos-15
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/deno
      - run: deno task test

  smoke:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { target: linux-x64, os: ubuntu-24.04 }
          - { target: linux-arm64, os: ubuntu-24.04-arm }
          # GitHub retires this runner in August 2027. Its job would then block every release.
          - { target: macos-x64, os: macos-15-intel }
          - { target: macos-arm64, os: macos-15 }
          - { target: windows-arm64, os: windows-11-arm, suffix: .exe }
          - { target: windows-x64, os: windows-2025, suffix: .exe }
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    env:
      EXECUTABLE: dist/serf-${{ matrix.target }}${{ matrix.suffix }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/deno
      - run: deno task compile -compiled -output="$EXECUTABLE"
      - run: deno task smoke "$EXECUTABLE"
      - if: github.ref_type == 'tag'
        uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: serf-${{ matrix.target }}
          path: ${{ env.EXECUTABLE }}
          if-no-files-found: error
          # A release can be finished this long after one of its jobs has failed.
          retention-days: 7
