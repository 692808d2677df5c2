# For a tag, builds the packages and the container image, and attaches them to a draft release.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    # The oldest supported system, whose C library the programs then need.
    runs-on: ubuntu-22.04
    steps:
      - uses: actions/checkout@v4
      - name: Install the toolchains
        run: |
          sudo apt-get update
          sudo apt-get install --yes gcc-aarch64-linux-gnu
          rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          rustup toolchain install "$rust" --profile minimal --target aarch64-unknown-linux-gnu
          rustup default "$rust"
      - run: packaging/build
      - uses: actions/upload-artifact@v4
        with:
          name: packages
          path: target/packages/

  image:
    needs: packages
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - uses: actions/download-artifact@v4
        with:
          name: packages
          path: target/packages
      - name: Start a cluster from each file
        run: for file in target/packages/*${{ matrix.arch }}*; do sudo packaging/check "$file"; done
      - name: Build the image
        run: |
          docker build --file packaging/Containerfile --build-arg "GAGGLE_BUILD=$(packaging/build-id)" --tag localhost/gaggle .
          docker run --rm localhost/gaggle --version
          docker save --output gaggle-image-${{ matrix.arch }}.tar localhost/gaggle
          gzip gaggle-image-${{ matrix.arch }}.tar
      - uses: actions/upload-artifact@v4
        with:
          name: image-${{ matrix.arch }}
          path: gaggle-image-${{ matrix.arch }}.tar.gz

  release:
    needs: [packages, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          merge-multiple: true
      - name: Create the draft
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          sha256sum gaggle-image-* >>SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --repo "$GITHUB_REPOSITORY" --draft --verify-tag --generate-notes ./*
