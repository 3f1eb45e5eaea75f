name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

env:
  RUSTUP_TOOLCHAIN: "1.95"

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      # The chart's golden files are those of this version.
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.0
      - run: .ci/run
      - run: .ci/run workflows

  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.0
      - run: examples/try-on-kind && kind delete cluster --name cmq
      - run: e2e/run --core
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: e2e
          path: |
            target/e2e
            !target/e2e/kubeconfig

  macos:
    runs-on: macos-15
    timeout-minutes: 45
    env:
      PROTOC: ${{ github.workspace }}/.cargo/protoc
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - run: brew install protobuf
      - run: cargo build --locked -p cmq-broker -p cmq-operator -p cmq-cli
      - name: Send a message
        timeout-minutes: 2
        run: |
          target/debug/cmq-broker --manifests examples/quickstart.yaml &
          until target/debug/cmq-broker health; do sleep 1; done
          curl -sS http://127.0.0.1:9324/ -d Action=SendMessage -d queueName=orders -d msgBody=tea | grep '"code":0'
