# The broker, started and used as the README and the tutorial say, then by the SDK with every check that it allows.

ADMIN=http://127.0.0.1:9326
CLIENT=http://127.0.0.1:9324
# A broker that is built is ready at once; a minute is for a machine that is busy.
READY_WITHIN_S=60

step_quickstart() {
    local code=0 keys="$SCRATCH/keys.yaml"
    need_default_ports
    need_broker
    local -x AWS_ENDPOINT_URL=$CLIENT CMQ_PUSH_LOOPBACK_ONLY=true
    export CMQ_DATA_DIR="$SCRATCH/data"

    start_broker readme_serve
    readme_block 'first message' | bash -euxo pipefail | grep '<Body>hello</Body>'
    tutorial_block purge | bash -euxo pipefail
    call GetQueueAttributes -d queueName=orders | grep '"activeMsgNum":0,' | grep '"inactiveMsgNum":0,'
    # A new release of the SDK must not fail a commit that has passed.
    tutorial_block sqs | PIP_CONSTRAINT=e2e/clients/sqs/requirements.txt bash -euxo pipefail | tee "$SCRATCH/sqs"
    grep -q '^received one espresso$' "$SCRATCH/sqs"
    tutorial_block curl | bash -euxo pipefail | tee "$SCRATCH/curl"
    [[ $(grep -c '"code":0' "$SCRATCH/curl") == 4 ]] || fail "a call by curl was refused"
    tutorial_block admin | bash -euxo pipefail | tee "$SCRATCH/admin"
    grep -q '"body":{"text":"tea"}' "$SCRATCH/admin"
    grep -q 'action="SendMessage",api="cmq",code="0"} 2$' "$SCRATCH/admin"
    # Only the debug build includes `cmq`.
    if [[ $BROKER_PROGRAM == "$DEBUG_BROKER" ]]; then
        tutorial_block cli | PATH="$PWD/target/debug:$PATH" bash -euxo pipefail | grep '| tea$'
    fi
    # It works until it is stopped. Who follows the tutorial still has the variables of the first example.
    { tutorial_block sqs | grep '^export'; tutorial_block worker; } | timeout 10 bash -euxo pipefail | tee "$SCRATCH/worker" || code=$?
    rm worker.py
    ((code == 124)) || fail "the worker ended by itself, with $code"
    [[ $(<"$SCRATCH/worker") == "making tea" ]] || fail "the worker did not do just its work"
    tutorial_block 'dead letters' | bash -euxo pipefail | tee "$SCRATCH/dead"
    grep -q '"messages":\[\]' "$SCRATCH/dead"
    { tutorial_block sqs | grep '^export'; tutorial_block topics; } | bash -euxo pipefail | tee "$SCRATCH/topics"
    [[ $(grep -c ' received order 42 is paid$' "$SCRATCH/topics") == 2 ]] || fail "the publish did not reach both queues"

    echo "--- the SDK of CMQ, without signatures"
    doc_block docs/cmq.md sdk | bash -euxo pipefail | tee "$SCRATCH/cmq"
    grep -q '^received .* one espresso$' "$SCRATCH/cmq"
    .venv/bin/pip install --quiet --requirement e2e/clients/python/requirements.txt
    .venv/bin/python e2e/clients/python/smoke.py "$CLIENT"

    echo "--- stop and start: what was sent is there"
    call SendMessage -d queueName=orders -d msgBody=kept
    stop_broker
    start_broker readme_serve
    call ReceiveMessage -d queueName=orders | grep '"msgBody":"kept"'
    stop_broker

    echo "--- the SDK of CMQ, with signatures"
    printf -- '- id: AKIDexample\n  secret: not-a-secret\n' >"$keys"
    export CMQ_ACCESS_KEYS="$keys"
    start_broker readme_serve
    unset CMQ_ACCESS_KEYS
    .venv/bin/python e2e/clients/python/smoke.py "$CLIENT" --secret-id AKIDexample --secret-key not-a-secret
    call ListQueue | grep '"code":4'
    stop_broker
    unset CMQ_DATA_DIR
}

need_default_ports() {
    local port
    for port in 9324 9326; do
        ! (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null || fail "port $port is in use"
    done
}

# The README's command. Its own debug build would compile the dependencies again, without the features of the tests. So `full` adds the
# `--release` that the README offers, and the gate passes the README's flags to the broker that is built.
readme_serve() {
    if [[ $BROKER_PROGRAM == "$RELEASE_BROKER" ]]; then
        readme_block serve | sed 's/^cargo run/& --release/'
    else
        readme_block serve | sed "s|^cargo run -p cmq-broker --|$BROKER_PROGRAM|"
    fi
}

# start_broker COMMAND...: starts what the command prints, and waits until it is ready. Sets BROKER.
start_broker() {
    local until=$((SECONDS + READY_WITHIN_S)) script
    script="$("$@")"
    # The shell becomes cargo and cargo the broker, so this is the broker's process.
    bash -c "exec $script" &
    BROKER=$!
    LEFT_RUNNING=("$BROKER")
    until curl -sf "$ADMIN/readyz" >/dev/null; do
        kill -0 "$BROKER" || fail "the broker ended instead of serving"
        ((SECONDS < until)) || fail "the broker is not ready after $READY_WITHIN_S s"
        sleep 0.1
    done
}

# Asks the broker to stop, which it must do with success.
stop_broker() {
    kill -TERM "$BROKER"
    wait "$BROKER"
    LEFT_RUNNING=()
}

# call ACTION [CURL OPTIONS...]
call() {
    curl -sS "$CLIENT/v2/index.php" -d Action="$1" "${@:2}"
    echo
}
