# Builds the packages and the container image of a tag, as artifacts of the run. It publishes nothing.
# The secret APT_SIGNING_KEY holds an armored OpenPGP secret key without a passphrase.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  packages:
    runs-on: ubuntu-24.04
    container: debian:12    # determines the oldest glibc on which the programs run
    timeout-minutes: 60
    steps:
      - name: Install the build tools
        run: |
          apt-get update
          apt-get install --yes --no-install-recommends ca-certificates curl git gnupg libicu72 gcc libc6-dev zlib1g-dev dpkg-dev \
              hugo rpm python3-pip python3-wheel
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - name: Compare the tag with the release number
        run: diff <(echo "$GITHUB_REF_NAME") <(echo "v$(scripts/release-number.sh)")
      - name: Check that the changelog and the manual call this release final
        run: if grep -w unreleased CHANGELOG.md docs/reference/releases.md; then exit 1; fi
      - uses: actions/setup-dotnet@v5
        with:
          global-json-file: global.json
      - name: Import the signing key
        env:
          APT_SIGNING_KEY: ${{ secrets.APT_SIGNING_KEY }}
        run: gpg --batch --import <<<"${APT_SIGNING_KEY:?add this secret to the repository}"
      - name: Build the release
        run: packaging/release.sh --sign "$(gpg --list-secret-keys --with-colons | grep -m 1 ^fpr | cut -d ":" -f 10)" release
      - uses: actions/upload-artifact@v6
        with:
          name: release
          path: release
          if-no-files-found: error

  image:
    needs: packages
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: release
          path: release
      - name: Build the image and check that its daemon runs
        run: |
          image=membership:${GITHUB_REF_NAME#v}
          docker build --file packaging/container/Containerfile --tag "$image" release
          docker run --rm "$image" --version
          docker save --output membership-image.tar "$image"
      - uses: actions/upload-artifact@v6
        with:
          name: image
          path: membership-image.tar
