# The suite plays the same seeds on each push. This workflow searches with new seeds each week,
# tests agents of great age, and looks for newer and for vulnerable libraries. The log of a failed
# search has the seed.
name: weekly

on:
  schedule:
    - cron: "17 3 * * 1"
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  search:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        # A search has a count and no time limit of its own. A limit could end it while it
        # shrinks a failing plan, and the job would pass.
        include:
          - name: gossip and restarts
            run: deno task lab campaign --first "$SEED" --runs 400
          - name: whole agents
            run: deno task lab operation --virtual --seed "$SEED" --seeds 1000 --parallel 2
          - name: queries
            run: deno task lab sim:queries 1000 "$SEED"
          - name: decoders
            run: deno task lab fuzz "$SEED" 25000
          - name: work caused by input
            run: deno task lab fuzz:work "$SEED" 200
          - name: properties
            run: git grep -l '/properties.ts"' '*_test.ts' | PROPERTY_SEED="$SEED" xargs deno task test
          # This one shrinks nothing, so it runs for a time. It makes namespaces, which needs root.
          - name: pauses and races
            run: |
              sudo sh test/install_packages.sh iproute2 nftables
              sudo env "PATH=$PATH" deno task lab stutter --seed "$SEED" --seconds 1800
    runs-on: ubuntu-24.04
    # A search takes about half an hour at most. The rest is for shrinking a failing plan.
    timeout-minutes: 150
    env:
      # Each run has 100,000 seeds of its own. A rerun plays the same seeds.
      SEED: ${{ github.run_number }}00000
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/deno
      - run: ${{ matrix.run }}

  age:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/deno
      - run: sudo sh test/install_packages.sh iproute2 nftables nginx-light nagios4-core nutcracker
      # Its namespaces have no route to a registry, so the libraries are fetched first.
      - run: sudo env "PATH=$PATH" deno install --entrypoint main.ts
      - run: sudo env "PATH=$PATH" deno task lab soak --age

  libraries:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    env:
      NO_COLOR: "1"
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: ./.github/actions/deno
      # A newer version does not fail the job.
      - name: List outdated libraries in the summary
        run: deno outdated | sed 's/^/    /' | tee -a "$GITHUB_STEP_SUMMARY"
      - name: Fail if a library has a known vulnerability
        run: deno audit
