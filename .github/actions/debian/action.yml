name: Prepare Debian
description: Adds Node.js and micromamba to the Rust image. xtask installs the other programs.
runs:
  using: composite
  steps:
    # The clone belongs to the runner's user, and the container runs as root.
    - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: actions/setup-node@v4
      with:
        node-version: 26
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
        micromamba-binary-path: /usr/local/bin/micromamba
