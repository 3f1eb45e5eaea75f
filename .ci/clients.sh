# Other people's SDKs, unmodified, against one shard, three shards and three brokers: SQS, SNS, CMQ and Tencent Cloud API 3.0.

: "${TOFU_PREFIX:=target/clients/opentofu}"
SDKS=e2e/clients/sqs
SNS_SDKS=e2e/clients/sns
API3_SDKS=e2e/clients/api3
SDKS_BUILT=target/clients
# Where e2e/clients/haproxy.cfg listens.
BALANCER=http://127.0.0.1:9624

# Installs and compiles the SDKs and their tests. Quick when that is done; waits for another call that is still at work.
build_clients() (
    mkdir -p "$SDKS_BUILT"
    exec 9>"$SDKS_BUILT/lock"
    flock 9
    for protocol in "" -query; do
        venv="$SDKS_BUILT/python$protocol"
        "$venv/bin/pip" --version &>/dev/null || python3 -m venv --clear "$venv"
        "$venv/bin/pip" install --quiet --disable-pip-version-check --requirement "$SDKS/requirements$protocol.txt"
    done
    "$SDKS_BUILT/python/bin/pip" install --quiet --disable-pip-version-check --requirement e2e/clients/python/requirements.txt \
        --requirement "$SNS_SDKS/requirements.txt"
    cargo build --locked --quiet --manifest-path "$SDKS/rust/Cargo.toml" --target-dir "$SDKS_BUILT/cargo"
    ! command -v go >/dev/null || go -C "$SDKS/go" build -buildvcs=false -o "$PWD/$SDKS_BUILT/go" .
    ! command -v go >/dev/null || go -C "$SNS_SDKS/go" build -buildvcs=false -o "$PWD/$SDKS_BUILT/go-sns" .
    install_node "$SDKS/node" "$SDKS_BUILT/node"
    install_node "$SNS_SDKS/node" "$SDKS_BUILT/node-sns"
    build_api3_clients
)

build_api3_clients() {
    local built="$SDKS_BUILT/api3"
    "$built/python/bin/pip" --version &>/dev/null || python3 -m venv --clear "$built/python"
    # These packages have all products of the vendor, and the test loads two.
    "$built/python/bin/pip" install --quiet --disable-pip-version-check --no-compile --requirement "$API3_SDKS/requirements.txt"
    built=$(realpath "$built")
    install_node "$API3_SDKS/node" "$built/node"
    ! command -v go >/dev/null || go -C "$API3_SDKS/go" build -buildvcs=false -o "$built/go" .
    install_java "$API3_SDKS/java" "$built/java"
}

# install_java SOURCE TARGET: copies the libraries that a Java test depends on.
install_java() {
    if command -v mvn >/dev/null && ! cmp -s {"$1","$2"}/pom.xml; then
        rm -rf "$2"
        mvn --quiet --batch-mode --file "$1" -DoutputDirectory="$(realpath -m "$2")" \
            org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies
        cp {"$1","$2"}/pom.xml
    fi
}

# install_node SOURCE TARGET: copies a JavaScript test, and installs its packages beside the copy.
install_node() (
    mkdir -p "$2"
    cp "$1"/*.{json,mjs} "$2"
    cd "$2"
    if command -v npm >/dev/null && ! cmp -s package-lock.json node_modules/.installed; then
        npm ci --no-audit --no-fund --loglevel=error
        cp package-lock.json node_modules/.installed
    fi
)

step_clients() {
    local keys="$SCRATCH/sdk-keys.yaml" id=AKIDexample secret=not-a-secret shape slots pid tofu=()
    local boto3=("$SDKS_BUILT"/python{,-query}"/bin/python $SDKS/boto3_test.py $CLIENT") others=("$SDKS_BUILT/cargo/debug/sqs-test $CLIENT")
    local cmq="$SDKS_BUILT/python/bin/python e2e/clients/python/smoke.py $CLIENT --secret-id $id --secret-key $secret"
    local PATH="$PATH:/usr/sbin"
    need_broker
    build_clients
    command -v npm >/dev/null && others+=("node $SDKS_BUILT/node/sqs_test.mjs $CLIENT") || leave_out "the SDK for JavaScript, for there is no npm"
    command -v go >/dev/null && others+=("$SDKS_BUILT/go $CLIENT") || leave_out "the SDK for Go, for there is no go"
    command -v haproxy >/dev/null || (install_packages haproxy) || leave_out "calls to three brokers by turns, for there is no haproxy"
    printf -- '- id: %s\n  secret: %s\n' "$id" "$secret" >"$keys"
    if [[ -x $TOFU_PREFIX/bin/tofu ]] || command -v micromamba >/dev/null; then
        [[ -x $TOFU_PREFIX/bin/tofu ]] ||
            micromamba create --yes --quiet --prefix "$(realpath -m "$TOFU_PREFIX")" --channel conda-forge opentofu=1.11 terraform-provider-aws=6.46
        for slots in 972 "973 974 975"; do
            run_opentofu "$keys" "$id" "$secret" "$slots" &>"$SCRATCH/opentofu-${slots%% *}.log" &
            tofu+=("$!")
        done
    else
        leave_out "OpenTofu, for there is no micromamba"
    fi
    for shape in "--shards 1" "--shards 3" "--shards 3 --peers 127.0.0.1:9325,127.0.0.1:9425,127.0.0.1:9525"; do
        run_clients "$shape --access-keys $keys" "${boto3[@]/%/ --key $id --secret $secret}" "${others[@]/%/ $id $secret}" "$cmq"
        run_topic_clients "$shape --access-keys $keys" "$id" "$secret"
        # Other checks of boto3 go beyond these limits.
        run_clients "$shape --purge-wait 60 --recreate-wait 60 --queue-rate 10" "${boto3[@]/%/ queues.purged}" "${others[@]/%/ --limits}"
    done
    run_api3_clients
    for pid in "${tofu[@]}"; do
        wait "$pid" || fail "OpenTofu: $(tail -n 80 "$SCRATCH"/opentofu-*.log)"
    done
}

# The test starts brokers of its own.
run_api3_clients() {
    local built="$SDKS_BUILT/api3" tool clients=()
    local -A commands=([npm]="node $built/node/client.mjs" [go]="$built/go" [mvn]="java -cp $built/java/* $API3_SDKS/java/Client.java")
    for tool in "${!commands[@]}"; do
        if command -v "$tool" >/dev/null; then clients+=("${commands[$tool]}"); else leave_out "a Tencent Cloud SDK that needs $tool"; fi
    done
    BROKER_PROGRAM=$BROKER_PROGRAM timeout 900 "$built/python/bin/python" "$API3_SDKS/api3_test.py" "${clients[@]}"
}

# run_topic_clients FLAGS ID SECRET: topics by SNS and CMQ, with signed pushes to endpoints on loopback.
run_topic_clients() {
    local python="$SDKS_BUILT/python/bin/python" key="$SCRATCH/sns.key" certificate="$SCRATCH/sns.crt"
    local sns=("$python $SNS_SDKS"/{boto3,kombu,opentelemetry}_test.py)
    local -x AWS_EC2_METADATA_DISABLED=true
    ! command -v npm >/dev/null || sns+=("node $SDKS_BUILT/node-sns/sns_test.mjs")
    ! command -v go >/dev/null || sns+=("$SDKS_BUILT/go-sns")
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=sns -keyout "$key" -out "$certificate" 2>/dev/null || fail "openssl made no RSA key"
    run_clients "$1 --push-loopback-only --sns-signing-key $key --sns-signing-cert $certificate" "${sns[@]/%/ $CLIENT $2 $3}" \
        "$python e2e/clients/python/topics.py $CLIENT --secret-id $2 --secret-key $3"
}

# run_opentofu KEY_FILE ID SECRET SLOTS: OpenTofu mostly waits, so it runs beside the SDKs, against brokers of its own.
# There is one for each word of SLOTS, which is its port numbers without the last digit.
run_opentofu() (
    url="http://127.0.0.1:${4%% *}4" brokers=() cluster=()
    [[ $4 != *" "* ]] || cluster=(--peers "127.0.0.1:${4// /5,127.0.0.1:}5")
    trap 'kill "${brokers[@]}"' EXIT
    for slot in $4; do
        "$BROKER_PROGRAM" --data-dir "$SCRATCH/opentofu-$slot" --access-keys "$1" --account-id 111122223333 --shards 3 --push-loopback-only \
            --client-addr "127.0.0.1:${slot}4" --peer-addr "127.0.0.1:${slot}5" --admin-addr "127.0.0.1:${slot}6" "${cluster[@]}" &
        brokers+=("$!")
    done
    curl -fs -o /dev/null --retry "$READY_WITHIN_S" --retry-delay 1 --retry-all-errors "$url/health"
    TOFU_PREFIX=$TOFU_PREFIX timeout 900 e2e/clients/opentofu/run "$url" "$2" "$3"
)

# run_clients FLAGS COMMAND...: runs the commands side by side against a new broker with these flags, or against three with --peers.
# Then the balancer takes the place of $CLIENT in the commands.
run_clients() {
    local flags=$1 data port peers=() commands=("${@:2}") balanced=()
    local -x CMQ_LOG=warn
    echo "--- $flags"
    data="$(mktemp -d -p "$SCRATCH")"
    [[ $flags != *--peers* ]] || for port in 94 95; do
        "$BROKER_PROGRAM" $flags --data-dir "$data/$port" --client-addr "127.0.0.1:${port}24" \
            --peer-addr "127.0.0.1:${port}25" --admin-addr "127.0.0.1:${port}26" &
        peers+=("$!")
        TAKE_DOWN=(kill -9 "${peers[@]}")
    done
    start_broker echo "$BROKER_PROGRAM $flags --data-dir $data/93"
    if [[ $flags == *--peers* ]] && command -v haproxy >/dev/null; then
        haproxy -db -f e2e/clients/haproxy.cfg &
        peers+=("$!")
        TAKE_DOWN=(kill -9 "${peers[@]}")
        commands=("${commands[@]/"$CLIENT"/$BALANCER}")
        balanced=(9326 9426 9526)
        for port in "${balanced[@]}" 9624; do
            curl -fs -o /dev/null --retry "$READY_WITHIN_S" --retry-delay 1 --retry-all-errors "http://127.0.0.1:$port/readyz" ||
                fail "port $port is not ready after $READY_WITHIN_S s"
        done
    fi
    # Only a command that fails shows what it has printed.
    printf '%s\n' "${commands[@]}" | xargs -P 0 -I {} bash -c \
        'said=$(timeout 120 $0 2>&1) && echo "ok, $SECONDS s: $0" || { printf "FAILED: %s\n%s\n" "$0" "$said"; exit 1; }' {}
    for port in "${balanced[@]}"; do
        curl -fsS "http://127.0.0.1:$port/metrics" | awk -v port="$port" '/^cmq_api_requests_total.*code="0"/ { calls += $2 }
            END { print calls + 0, "calls succeeded at the broker with admin port", port; exit !calls }'
    done
    stop_broker
    # The next run needs their ports.
    ((${#peers[@]} == 0)) || { kill -9 "${peers[@]}" && wait "${peers[@]}"; } 2>/dev/null || true
    TAKE_DOWN=()
}
