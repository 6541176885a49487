name: push
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 100
    strategy:
      fail-fast: false
      matrix:
        share: [test, ci --shard 1/4, ci --shard 2/4, ci --shard 3/4, ci --shard 4/4]
    container:
      image: rust:1.100.1-bookworm
      # The tests create namespaces and mount file systems.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: .ci/run ${{ matrix.share }}
  advisories:
    uses: ./.github/workflows/advisories.yml
