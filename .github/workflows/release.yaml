name: Release

on:
  push:
    tags: ["v*"]
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    # The programs must not need a newer C library than the base image has. buildah needs the privileges.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    env:
      STORAGE_DRIVER: vfs
      BUILDAH_ISOLATION: chroot
    steps:
      - uses: actions/checkout@v5
      - name: Compare the tag with the version
        if: github.ref_type == 'tag'
        run: |
          grep -xF "appVersion: ${GITHUB_REF_NAME#v}" charts/cmq/Chart.yaml
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.0
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - name: Install the tools
        run: |
          git config --global --add safe.directory "$PWD"
          apt-get update && apt-get install --yes buildah python3-venv
          rustup component add llvm-tools
      - run: .ci/release/build ${REGISTRY:+--registry "$REGISTRY"}
        env:
          REGISTRY: ${{ vars.REGISTRY }}
      - run: .ci/release/verify
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: dist

  macos:
    runs-on: macos-15
    # A release for Linux does not wait for a fix of this platform.
    continue-on-error: true
    timeout-minutes: 90
    env:
      RUSTUP_TOOLCHAIN: "1.100"
      PROTOC: ${{ github.workspace }}/.cargo/protoc
      # The wheel's tag follows from this.
      MACOSX_DEPLOYMENT_TARGET: "11.0"
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: brew install protobuf
      - run: cargo build --locked --release -p cmq-broker -p cmq-cli
      - run: packages/build target/release dist
      - run: packages/test dist
      - run: shasum --algorithm 256 -- * >../SHA256SUMS && mv ../SHA256SUMS .
        working-directory: dist
      - uses: actions/upload-artifact@v6
        with:
          name: macos
          path: dist

  draft:
    if: github.ref_type == 'tag'
    needs: [build, macos]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v7
      - name: Draft the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        working-directory: ubuntu-24.04
        run: |
          mkdir -p ../macos && touch ../macos/SHA256SUMS
          # Several builds make the chart and the npm module. The files of this directory win.
          awk '!seen[$2]++' SHA256SUMS ../{ubuntu-24.04-arm,macos}/SHA256SUMS >../SHA256SUMS
          for file in ../{ubuntu-24.04-arm,macos}/*; do
            [[ -e ${file##*/} ]] || mv "$file" .
          done
          mv ../SHA256SUMS .
          sha256sum --check SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." ./*
