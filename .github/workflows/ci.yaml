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
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  gate:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      - uses: Swatinem/rust-cache@v2
      - uses: actions/setup-python@v6
        with:
          python-version-file: .python-version
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - uses: actions/setup-go@v6
        with:
          go-version-file: examples/tests/go/go.mod
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 25
      # The chart's golden files are those of this version.
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.0
      - run: .ci/run
        env:
          # The job `kind` covers the step `smoke`.
          CMQ_TEST_CLUSTER: none
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: .ci/run fixtures workflows

  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: Swatinem/rust-cache@v2
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.0
      # A version of kind pins its node image by digest: here Kubernetes 1.36.1.
      - name: Install kind
        run: |
          GOBIN="$RUNNER_TEMP/bin" go install sigs.k8s.io/kind@v0.32.0
          echo "$RUNNER_TEMP/bin" >>"$GITHUB_PATH"
      - run: examples/try-on-kind
      - if: failure()
        run: kind export logs --name cmq target/e2e/try-on-kind
      - run: kind delete cluster --name cmq
      - run: e2e/run --core
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v6
        with:
          name: e2e
          path: |
            target/e2e
            !target/e2e/kubeconfig
            !target/e2e/plugins

  macos:
    runs-on: macos-15
    timeout-minutes: 45
    env:
      PROTOC: ${{ github.workspace }}/.cargo/protoc
    steps:
      - uses: actions/checkout@v5
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      - uses: Swatinem/rust-cache@v2
      - run: brew install protobuf
      - run: cargo build --locked -p cmq-broker -p cmq-operator -p cmq-cli
      - name: Send a message
        timeout-minutes: 2
        run: |
          target/debug/cmq-broker --manifests examples/quickstart.yaml &
          until target/debug/cmq-broker health; do sleep 1; done
          curl -sS http://127.0.0.1:9324/ -d Action=SendMessage -d queueName=orders -d msgBody=tea | grep '"code":0'
