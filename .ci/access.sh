# shellcheck shell=bash
# Tokens, temporary keys, revocation and the audit log: on real brokers, and through unmodified SDKs.
# Also the binding's profile beside other AWS clients, and MinIO and Alertmanager as senders to the inbox.

ACCESS_TESTS=e2e/clients/access
MINIO_VERSION=2025.01.20.14.49.07

build_access() (
    mkdir -p "$SDKS_BUILT"
    exec 9>"$SDKS_BUILT/lock"
    flock 9
    need_venv_at "$SDKS_BUILT/python"
    "$SDKS_BUILT/python/bin/pip" install --quiet --disable-pip-version-check --requirement "$SNS_SDKS/requirements.txt"
    cargo build --locked --quiet --manifest-path "$SDKS/rust/Cargo.toml" --target-dir "$SDKS_BUILT/cargo"
    install_node "$SDKS/node" "$SDKS_BUILT/node"
    cp "$ACCESS_TESTS"/{sender,beside}.mjs "$SDKS_BUILT/node"
    ! command -v go >/dev/null || go -C "$ACCESS_TESTS/go" build -buildvcs=false -o "$PWD/$SDKS_BUILT/go-access" .
    ! command -v go >/dev/null || go -C "$ACCESS_TESTS/go" build -buildvcs=false -o "$PWD/$SDKS_BUILT/go-beside" ./beside
    install_java "$ACCESS_TESTS/java" "$SDKS_BUILT/java"
    if [[ ! -x $SDKS_BUILT/minio/bin/minio ]] && command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$PWD/$SDKS_BUILT/minio" --channel conda-forge "minio-server=$MINIO_VERSION"
    fi
)

# Unpacked, not installed: the package would start an Alertmanager.
need_alertmanager() {
    if command -v prometheus-alertmanager >/dev/null || ! command -v apt-get >/dev/null; then return; fi
    (cd "$SCRATCH" && apt-get download -q prometheus-alertmanager) || {
        install_packages dpkg
        (cd "$SCRATCH" && apt-get download -q prometheus-alertmanager)
    }
    dpkg-deb -x "$SCRATCH"/prometheus-alertmanager_*.deb "$SDKS_BUILT/alertmanager"
}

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
    local besides=() PATH="$PWD/$SDKS_BUILT/minio/bin:$PWD/$SDKS_BUILT/alertmanager/usr/bin:$PATH"
    local -A others_beside=(
        [minio]="$python $ACCESS_TESTS/beside.py"
        [npm]="node $SDKS_BUILT/node/beside.mjs"
        [go]="$SDKS_BUILT/go-beside"
        [mvn]="java -cp $SDKS_BUILT/java/* examples/Beside.java"
    )
    need_broker
    build_access
    need_alertmanager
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
    if ((${#isolated[@]} == 0)); then
        leave_out "the binding's profile, MinIO and Alertmanager, which need that namespace"
        return
    fi
    for tool in "${!others_beside[@]}"; do
        ! command -v "$tool" >/dev/null || besides+=("${others_beside[$tool]}")
    done
    BROKER_PROGRAM=$BROKER_PROGRAM timeout 600 "${isolated[@]}" "$python" "$ACCESS_TESTS/beside_test.py" "${besides[@]}"
    if hash minio prometheus-alertmanager 2>/dev/null; then
        BROKER_PROGRAM=$BROKER_PROGRAM timeout 600 "${isolated[@]}" "$python" "$ACCESS_TESTS/inbox_test.py"
    else
        leave_out "MinIO and Alertmanager, which need micromamba and apt-get"
    fi
}
