# shellcheck shell=bash
# Tokens, temporary keys, revocation and the audit log: on real brokers, and through unmodified SDKs.
# Also the binding's profile beside other AWS clients, and MinIO and Alertmanager as senders to the inbox.

ACCESS_TESTS=e2e/clients/access

step_access() {
    # An SDK that misses its endpoint sends its token to Amazon, so the tests get a network with only loopback.
    local python=(timeout --foreground 600 unshare --net --map-root-user sh -c 'ip link set lo up && exec python "$@"' sh)
    local java="java -cp $SDKS_BUILT/java/*"
    need_programs
    need_packages faketime faketime
    need_packages ip iproute2
    need_unpacked prometheus-alertmanager prometheus-alertmanager
    need_conda minio-server=2025.01.20.14.49.07
    build_rust_clients
    locked install_node "$SDKS/node" "$SDKS_BUILT/node"
    cp "$ACCESS_TESTS"/{sender,beside}.mjs "$SDKS_BUILT/node"
    build_go "$ACCESS_TESTS/go" go-access
    build_go "$ACCESS_TESTS/go/beside" go-beside
    locked install_java "$ACCESS_TESTS/java" "$SDKS_BUILT/java"

    "${python[@]}" "$ACCESS_TESTS/access_test.py"
    "${python[@]}" "$ACCESS_TESTS/sdk_test.py" "python $ACCESS_TESTS/sender.py" "$SDKS_BUILT/cargo/debug/rust-sender" \
        "node $SDKS_BUILT/node/sender.mjs" "$SDKS_BUILT/go-access" "$java $ACCESS_TESTS/java/Sender.java"
    "${python[@]}" "$ACCESS_TESTS/beside_test.py" "python $ACCESS_TESTS/beside.py" \
        "node $SDKS_BUILT/node/beside.mjs" "$SDKS_BUILT/go-beside" "$java examples/Beside.java"
    "${python[@]}" "$ACCESS_TESTS/inbox_test.py"
}
