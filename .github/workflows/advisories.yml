# Checks the dependencies against RustSec's advisories. It also runs daily, because advisories appear without a push.
name: advisories
on:
  schedule:
    - cron: "47 5 * * *"
  workflow_call:
permissions:
  contents: read
jobs:
  rustsec:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    container: rust:1.100.1-bookworm
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      - run: cargo xtask advisories
