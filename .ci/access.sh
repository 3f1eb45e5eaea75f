# shellcheck shell=bash
# Tokens, temporary keys, revocation and the audit log: on real brokers, and through unmodified SDKs.

ACCESS_TESTS=e2e/clients/access

build_access() (
    mkdir -p "$SDKS_BUILT"
    exec 9>"$SDKS_BUILT/lock"
    flock 9
    "$SDKS_BUILT/python/bin/pip" --version &>/dev/null || python3 -m venv --clear "$SDKS_BUILT/python"
    "$SDKS_BUILT/python/bin/pip" install --quiet --disable-pip-version-check --requirement "$SNS_SDKS/requirements.txt"
    cargo build --locked --quiet --manifest-path "$SDKS/rust/Cargo.toml" --target-dir "$SDKS_BUILT/cargo"
    install_node "$SDKS/node" "$SDKS_BUILT/node"
    cp "$ACCESS_TESTS/sender.mjs" "$SDKS_BUILT/node"
    ! command -v go >/dev/null || go -C "$ACCESS_TESTS/go" build -buildvcs=false -o "$PWD/$SDKS_BUILT/go-access" .
    install_java "$ACCESS_TESTS/java" "$SDKS_BUILT/java"
)

step_access() {
    local python="$SDKS_BUILT/python/bin/python" tool
    local senders=("$python $ACCESS_TESTS/sender.py" "$SDKS_BUILT/cargo/debug/rust-sender")
    # An SDK that misses its endpoint sends its token to Amazon, so the tests get a network with only loopback.
    local isolated=(unshare --net --map-root-user sh -c 'ip link set lo up && exec "$@"' sh)
    local -A others=(
        [npm]="node $SDKS_BUILT/node/sender.mjs"
        [go]="$SDKS_BUILT/go-access"
        [mvn]="java -cp $SDKS_BUILT/java/* $ACCESS_TESTS/java/Sender.java"
    )
    need_broker
    build_access
    hash faketime ip 2>/dev/null || install_packages faketime iproute2
    if ! "${isolated[@]}" true; then
        leave_out "a network namespace for the SDKs, which this machine does not allow"
        isolated=()
    fi
    for tool in "${!others[@]}"; do
        if command -v "$tool" >/dev/null; then senders+=("${others[$tool]}"); else leave_out "an SDK that needs $tool"; fi
    done
    BROKER_PROGRAM=$BROKER_PROGRAM timeout 600 "${isolated[@]}" "$python" "$ACCESS_TESTS/access_test.py"
    BROKER_PROGRAM=$BROKER_PROGRAM timeout 600 "${isolated[@]}" "$python" "$ACCESS_TESTS/sdk_test.py" "${senders[@]}"
}
