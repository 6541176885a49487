# Builds and tests the files of a tag, and publishes them to this repository's releases and registry: see docs/releasing.md.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  version:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: packaging/release/check-tag "$GITHUB_REF_NAME"
  ci:
    needs: version
    uses: ./.github/workflows/push.yml
  # xtask needs Linux.
  client-macos:
    needs: version
    runs-on: macos-15
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo install --locked --path client --root out --no-track
      - run: out/bin/strongroom --version
      - run: python3 packaging/notices/generate.py out/share/doc/strongroom-cli aarch64-apple-darwin strongroom-cli strongroom-commands
      - uses: actions/upload-artifact@v4
        with:
          name: client-macos
          path: out
          if-no-files-found: error
  files:
    needs: [ci, client-macos]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: rust:1.100.1-bookworm
      # The tests create namespaces and mount file systems.
      options: --privileged --init
    env:
      # The package's maintainer: the repository's owner, unless its variables name another.
      DEBFULLNAME: ${{ vars.DEBFULLNAME || github.repository_owner }}
      DEBEMAIL: ${{ vars.DEBEMAIL || format('{0}+{1}@users.noreply.github.com', github.repository_owner_id, github.repository_owner) }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          # The upgrade tests build earlier releases.
          fetch-depth: 0
      - uses: ./.github/actions/debian
      # The program contains this system's glibc.
      - run: apt-get update && apt-get upgrade --yes
      - run: cargo xtask prove release-check
      - uses: actions/download-artifact@v4
        with:
          name: client-macos
          path: target/client-macos
      - run: cargo xtask release-files --macos target/client-macos
      - uses: actions/upload-artifact@v4
        with:
          name: release-files
          path: target/release-files
          if-no-files-found: error
  # Only this job can write, and it runs no code of the repository or its dependencies.
  publish:
    needs: files
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      attestations: write
      contents: write
      id-token: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release-files
          path: files
      - run: sha256sum --check --strict SHA256SUMS
        working-directory: files
      - uses: actions/attest-build-provenance@v2
        with:
          subject-path: files/*
      - name: Push the image and the chart
        id: push
        shell: bash
        run: |
          version=${GITHUB_REF_NAME#v} image=ghcr.io/${GITHUB_REPOSITORY,,}
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          skopeo copy --digestfile digest "docker-archive:files/strongroom-image-$version-amd64.tar" "docker://$image:$version"
          helm push "files/strongroom-$version.tgz" "oci://$image/charts"
          chart=$(skopeo inspect --raw "docker://$image/charts/strongroom:$version" | sha256sum)
          printf '%s\n' "image=$image" "image-digest=$(cat digest)" "chart-digest=sha256:${chart%% *}" >> "$GITHUB_OUTPUT"
      - uses: actions/attest-build-provenance@v2
        with:
          subject-name: ${{ steps.push.outputs.image }}
          subject-digest: ${{ steps.push.outputs.image-digest }}
          push-to-registry: true
      - uses: actions/attest-build-provenance@v2
        with:
          subject-name: ${{ steps.push.outputs.image }}/charts/strongroom
          subject-digest: ${{ steps.push.outputs.chart-digest }}
          push-to-registry: true
      # Last, so that a release never names something that is missing.
      - name: Create the release
        env:
          IMAGE: ${{ steps.push.outputs.image }}
        run: |
          version=${GITHUB_REF_NAME#v} repository=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
          cat > notes.md << END
          Before you upgrade, read the [changelog]($repository/blob/$GITHUB_REF_NAME/CHANGELOG.md). To install without root:

              curl --fail --location --remote-name $repository/releases/download/$GITHUB_REF_NAME/install.sh
              gh attestation verify install.sh --repo $GITHUB_REPOSITORY    # optional: proves that this workflow built it
              sh install.sh

          The image is \`$IMAGE:$version\`, and the chart \`oci://$IMAGE/charts/strongroom\`.
          END
          gh release create "$GITHUB_REF_NAME" files/* --repo "$GITHUB_REPOSITORY" --verify-tag \
            --title "Strongroom $version" --notes-file notes.md
