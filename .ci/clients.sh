# Other people's SDKs, unmodified, against one shard, three shards and three brokers: SQS, SNS, CMQ and Tencent Cloud API 3.0.
# The three have production's shape, and the SDKs call them with a team's key or a token.

SDKS=e2e/clients/sqs
SNS_SDKS=e2e/clients/sns
API3_SDKS=e2e/clients/api3
SDKS_BUILT=target/clients
# Where e2e/clients/haproxy.cfg listens.
BALANCER=127.0.0.1:9624
PEERS="--peers 127.0.0.1:9325,127.0.0.1:9425,127.0.0.1:9525"
PRODUCTION="$SCRATCH/production"
# As in e2e/clients/production.py.
TEAM_ID=AKIDshop
TEAM_SECRET=not-a-secret

# Installs and compiles the SDKs and their tests.
build_clients() {
    local api3="$PWD/$SDKS_BUILT/api3"
    need_group query "$SDKS_BUILT/python-query"
    build_rust_clients
    build_go "$SDKS/go" go
    build_go "$SNS_SDKS/go" go-sns
    build_go e2e/clients/dapr dapr
    locked install_node "$SDKS/node" "$SDKS_BUILT/node"
    locked install_node "$SNS_SDKS/node" "$SDKS_BUILT/node-sns"
    need_group api3 "$api3/python"
    locked install_node "$API3_SDKS/node" "$api3/node"
    build_go "$API3_SDKS/go" api3/go
    locked install_java "$API3_SDKS/java" "$api3/java"
}

build_rust_clients() {
    cargo build --locked --quiet --manifest-path "$SDKS/rust/Cargo.toml" --target-dir "$SDKS_BUILT/cargo"
}

# build_go SOURCE NAME
build_go() {
    go -C "$1" build -buildvcs=false -o "$PWD/$SDKS_BUILT/$2" .
}

# install_java SOURCE TARGET: copies the libraries that a Java test depends on.
install_java() {
    if ! cmp -s {"$1","$2"}/pom.xml; then
        rm -rf "$2"
        mvn --quiet --batch-mode --file "$1" -DoutputDirectory="$(realpath -m "$2")" \
            org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
        cp {"$1","$2"}/pom.xml
    fi
}

# install_node SOURCE TARGET: copies a JavaScript test, and installs its packages beside the copy.
install_node() {
    mkdir -p "$2"
    cp "$1"/*.{json,mjs} "$2"
    need_npm "$2"
}

step_clients() {
    local keys="$SCRATCH/sdk-keys.yaml" id=AKIDexample secret=not-a-secret shape pid tofu=()
    local boto3=({python,"$SDKS_BUILT/python-query/bin/python"}" $SDKS/boto3_test.py $CLIENT")
    local others=("$SDKS_BUILT/cargo/debug/sqs-test $CLIENT" "node $SDKS_BUILT/node/sqs_test.mjs $CLIENT" "$SDKS_BUILT/go $CLIENT")
    local cmq="python e2e/clients/python/smoke.py $CLIENT"
    need_programs
    build_clients
    need_conda opentofu=1.11 terraform-provider-aws=6.46
    local -x TOFU_PREFIX=$CONDA
    printf -- '- id: %s\n  secret: %s\n' "$id" "$secret" >"$keys"
    hold ports
    # OpenTofu mostly waits, so it runs beside the SDKs, against brokers of its own.
    run_opentofu "$keys" "$id" "$secret" &>"$SCRATCH/opentofu-plain.log" &
    tofu+=("$!")
    python e2e/clients/opentofu/team_test.py &>"$SCRATCH/opentofu-team.log" &
    tofu+=("$!")
    for shape in "--shards 1" "--shards 3"; do
        run_clients "$shape --access-keys $keys" "${boto3[@]/%/ --key $id --secret $secret}" "${others[@]/%/ $id $secret}" \
            "$cmq --secret-id $id --secret-key $secret"
        run_topic_clients "$shape --access-keys $keys" "$id" "$secret" ""
    done
    shape=$(production_shape)
    run_clients "$shape" "${boto3[0]} --token" "${boto3[1]} --key $TEAM_ID --secret $TEAM_SECRET" \
        "${boto3[0]} --key $TEAM_ID --secret $TEAM_SECRET signatures." "${others[@]/%/ $TEAM_ID $TEAM_SECRET}" \
        "$cmq --secret-id $TEAM_ID --secret-key $TEAM_SECRET"
    # Only a plain key may subscribe an HTTP endpoint or a missing queue, and these need a test on three brokers too.
    cat "$keys" >>"$PRODUCTION/keys.yaml"
    run_topic_clients "$shape" "$TEAM_ID" "$TEAM_SECRET" --team \
        "python $SNS_SDKS/boto3_test.py $CLIENT --token --team" "python $SNS_SDKS/boto3_test.py $CLIENT $id $secret" \
        "python e2e/clients/python/topics.py $CLIENT --secret-id $id --secret-key $secret"
    for shape in "--shards 1" "--shards 3" "--shards 3 $PEERS"; do
        # Other checks of boto3 go beyond these limits.
        run_clients "$shape --purge-wait 60 --recreate-wait 60 --queue-rate 10" "${boto3[@]/%/ queues.purged}" "${others[@]/%/ --limits}"
    done
    python e2e/clients/dapr/dapr_test.py "$SDKS_BUILT/dapr"
    run_api3_clients
    for pid in "${tofu[@]}"; do
        wait "$pid" || fail "OpenTofu: $(grep -A 12 "Error: " "$SCRATCH"/opentofu-*.log; tail -n 80 "$SCRATCH"/opentofu-*.log)"
    done
}

# A sample of `clients` that needs only Python.
step_production() {
    local shape
    need_programs
    shape="$(production_shape)"
    run_clients "$shape $(sns_signing)" \
        "python $SDKS/boto3_test.py $CLIENT --token queues. dead_letters. move_tasks. tags_and_permissions." \
        "python $SNS_SDKS/boto3_test.py $CLIENT --token --team" \
        "python e2e/clients/python/topics.py $CLIENT --secret-id $TEAM_ID --secret-key $TEAM_SECRET --team"
}

# Writes the files of e2e/clients/production.py to $PRODUCTION, and prints the flags for `run_clients`.
production_shape() {
    local flags
    mkdir -p "$PRODUCTION" && flags=$(python e2e/clients/production.py "$PRODUCTION") || return
    cat "$PRODUCTION"/tls.{crt,key} >"$PRODUCTION/balancer.pem"
    echo "$flags $PEERS"
}

# The test starts brokers of its own.
run_api3_clients() {
    local built="$SDKS_BUILT/api3"
    timeout --foreground 900 "$built/python/bin/python" "$API3_SDKS/api3_test.py" \
        "node $built/node/client.mjs" "$built/go" "java -cp $built/java/* $API3_SDKS/java/Client.java"
}

# run_topic_clients FLAGS ID SECRET TEAM [COMMAND...]: topics by SNS and CMQ. TEAM is `--team` for a team's key, and otherwise empty.
run_topic_clients() {
    local sns=("python $SNS_SDKS"/{kombu,opentelemetry}_test.py "node $SDKS_BUILT/node-sns/sns_test.mjs" "$SDKS_BUILT/go-sns") signing
    signing=$(sns_signing)
    run_clients "$1 $signing" "${sns[@]/%/ $CLIENT $2 $3}" "python $SNS_SDKS/boto3_test.py $CLIENT $2 $3${4:+ $4}" \
        "python e2e/clients/python/topics.py $CLIENT --secret-id $2 --secret-key $3${4:+ $4}" "${@:5}"
}

# Makes a key that signs SNS messages, and prints its flags.
sns_signing() {
    local key="$SCRATCH/sns.key" certificate="$SCRATCH/sns.crt"
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=sns -keyout "$key" -out "$certificate" 2>/dev/null || fail "openssl made no RSA key"
    echo "--sns-signing-key $key --sns-signing-cert $certificate"
}

# run_opentofu KEY_FILE ID SECRET: against one broker, with a plain key.
run_opentofu() (
    url=http://127.0.0.1:9724
    "$BROKER_PROGRAM" --data-dir "$SCRATCH/opentofu" --access-keys "$1" --account-id 111122223333 --shards 3 --push-loopback-only \
        --client-addr 127.0.0.1:9724 --admin-addr 127.0.0.1:9726 --console-key "$(console_key)" &
    broker=$!
    trap 'kill "$broker"' EXIT
    curl -fs -o /dev/null --retry "$READY_WITHIN_S" --retry-delay 1 --retry-all-errors "$url/health"
    timeout --foreground 900 e2e/clients/opentofu/run "$url" "$2" "$3"
)

# run_clients FLAGS COMMAND...: runs the commands side by side against a new broker with these flags, or against three with --peers.
# Then the balancer takes the place of $CLIENT in the commands. In production's shape, they get the variables of a binding.
run_clients() {
    local flags="$1 --push-loopback-only" url=$CLIENT data port server peers=() commands=("${@:2}") balanced=()
    local -x CMQ_LOG=warn CMQ_CONSOLE_KEY
    CMQ_CONSOLE_KEY=$(console_key)
    if [[ $flags == *--client-tls* ]]; then
        url=${url/http:/https:}
        local -x TLS_DIR=$PRODUCTION {AWS_CA_BUNDLE,CURL_CA_BUNDLE,NODE_EXTRA_CA_CERTS,SSL_CERT_FILE}="$PRODUCTION/ca.crt"
        local -x AWS_WEB_IDENTITY_TOKEN_FILE="$PRODUCTION/token" AWS_ROLE_ARN=arn:aws:iam::000000000000:role/cmq
    fi
    need_packages haproxy haproxy
    hold ports
    echo "--- $flags"
    data="$(mktemp -d -p "$SCRATCH")"
    [[ $flags != *--peers* ]] || for port in 94 95; do
        "$BROKER_PROGRAM" $flags --data-dir "$data/$port" --client-addr "127.0.0.1:${port}24" \
            --peer-addr "127.0.0.1:${port}25" --admin-addr "127.0.0.1:${port}26" &
        peers+=("$!")
    done
    start_broker echo "$BROKER_PROGRAM $flags --data-dir $data/93"
    if [[ $flags == *--peers* ]]; then
        haproxy -db -f e2e/clients/haproxy.cfg &
        peers+=("$!")
        url="${url%%:*}://$BALANCER"
        balanced=(9326 9426 9526)
        for server in "${balanced[@]/#/http://127.0.0.1:}" "$url"; do
            curl -fs -o /dev/null --retry "$READY_WITHIN_S" --retry-delay 1 --retry-all-errors "$server/readyz" ||
                fail "$server is not ready after $READY_WITHIN_S s"
        done
    fi
    # An SDK that exchanges a token makes a client of its own for that.
    local -x AWS_ENDPOINT_URL=$url AWS_ENDPOINT_URL_STS=$url AWS_DEFAULT_REGION=us-east-1
    # Only a command that fails shows what it has printed.
    printf '%s\n' "${commands[@]/"$CLIENT"/$url}" | xargs -P 0 -I {} bash -c \
        'said=$(timeout --foreground 120 $0 2>&1) && echo "ok, $SECONDS s: $0" || { printf "FAILED: %s\n%s\n" "$0" "$said"; exit 1; }' {}
    for port in "${balanced[@]}"; do
        curl -fsS "http://127.0.0.1:$port/metrics" | awk -v port="$port" '/^cmq_api_requests_total.*code="0"/ { calls += $2 }
            END { print calls + 0, "calls succeeded at the broker with admin port", port; exit !calls }'
    done
    stop_broker
    # The next run needs their ports.
    ((${#peers[@]} == 0)) || { kill -9 "${peers[@]}" && wait "${peers[@]}"; } 2>/dev/null || true
}
