# For a tag, builds the packages and the container image, and attaches them to a draft release.
name: release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  packages:
    runs-on: ubuntu-24.04
    # The oldest supported system, whose C library the programs then need.
    container: ubuntu:22.04
    steps:
      # Without git, the checkout would have no commit to name the build after.
      - name: Install git and the C toolchains
        run: |
          apt-get update
          DEBIAN_FRONTEND=noninteractive apt-get install --yes build-essential ca-certificates curl git \
            gcc-aarch64-linux-gnu libc6-dev-arm64-cross
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
      - name: Install Rust
        run: |
          rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          curl --fail --silent --show-error --output /tmp/rustup-init https://sh.rustup.rs
          sh /tmp/rustup-init -y --default-toolchain "$rust" --profile minimal --target aarch64-unknown-linux-gnu
          echo "$HOME/.cargo/bin" >>"$GITHUB_PATH"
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
