# Runs everything that a change must pass. At night and on request, it adds the slow tests.
name: ci

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      # .ci/install needs root on Debian 12. This image adds Node.js, git and a C compiler.
      image: node:22-bookworm
      # The fault tests create namespaces and loop devices, and leave orphans to reap. Chromium needs shared memory.
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Install Python and Rust
        run: |
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
          apt-get update
          DEBIAN_FRONTEND=noninteractive apt-get install --yes python3-venv
          rust=$(sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
          curl --fail --silent --show-error --output /tmp/rustup-init https://sh.rustup.rs
          sh /tmp/rustup-init -y --default-toolchain "$rust" --profile minimal --component clippy,rustfmt
          echo "$HOME/.cargo/bin" >>"$GITHUB_PATH"
      # Keeps the compiled dependencies. Pull requests read the cache of main.
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
          cache-on-failure: true
      # .ci/install gets Garage, cargo-deny and actionlint with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run ${{ contains(fromJSON('["schedule", "workflow_dispatch"]'), github.event_name) && '--all' || '' }}
