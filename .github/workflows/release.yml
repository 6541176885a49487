# Builds and tests the package of a tag. It publishes nothing: see docs/releasing.md.
name: release
on:
  push:
    tags: ["**"]
permissions:
  contents: read
jobs:
  ci:
    uses: ./.github/workflows/push.yml
  package:
    needs: ci
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: rust:1.95.0-bookworm
      # The tests create namespaces and mount file systems.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: ./.github/actions/debian
      # The program contains this system's glibc.
      - run: apt-get update && apt-get upgrade --yes
      - run: cargo xtask prove licenses manual release package
        env:
          DEBFULLNAME: ${{ vars.DEBFULLNAME }}
          DEBEMAIL: ${{ vars.DEBEMAIL }}
      - uses: actions/upload-artifact@v4
        with:
          name: debian-package
          path: target/package/*.deb
          if-no-files-found: error
