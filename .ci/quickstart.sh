# The broker, started and used as the README and the tutorial say, then by the SDK with every check that it allows.

ADMIN=http://127.0.0.1:9326
CLIENT=http://127.0.0.1:9324
# A broker that is built is ready at once; a minute is for a machine that is busy.
READY_WITHIN_S=60

step_quickstart() {
    local keys="$SCRATCH/keys.yaml"
    need_programs
    local -x AWS_ENDPOINT_URL=$CLIENT CMQ_PUSH_LOOPBACK_ONLY=true PATH="$PWD/target/debug:$PATH"
    # A new release of an SDK must not fail a commit that has passed.
    local -x PIP_CONSTRAINT="$PWD/e2e/clients/python/requirements.txt"
    export CMQ_DATA_DIR="$SCRATCH/data"

    start_broker readme_serve
    readme_block 'first message' | as_reader | grep '<Body>hello</Body>'
    curl -fsS -X POST -H 'X-Requested-By: ci' "$ADMIN/api/v1/queues/orders/purge"
    follow_tutorial

    echo "--- the SDK of CMQ, without signatures"
    doc_block docs/cmq.md sdk | as_reader | tee "$SCRATCH/cmq"
    grep -q '^received .* one espresso$' "$SCRATCH/cmq"
    doc_block docs/cmq.md curl | as_reader | grep '^{"code":0,'
    python e2e/clients/python/smoke.py "$CLIENT"

    echo "--- stop and start: what was sent is there"
    call SendMessage -d queueName=orders -d msgBody=kept
    stop_broker
    start_broker readme_serve
    call ReceiveMessage -d queueName=orders | grep '"msgBody":"kept"'
    stop_broker

    echo "--- the SDK of CMQ, with signatures"
    printf -- '- id: AKIDexample\n  secret: not-a-secret\n' >"$keys"
    CMQ_ACCESS_KEYS="$keys" CMQ_CONSOLE_KEY="$(console_key)" start_broker readme_serve
    python e2e/clients/python/smoke.py "$CLIENT" --secret-id AKIDexample --secret-key not-a-secret
    call ListQueue | grep '"code":4'
    stop_broker

    echo "--- a dead-letter queue, declared by cmq apply"
    export CMQ_DATA_DIR="$SCRATCH/dead-letters"
    start_broker echo "$BROKER_PROGRAM"
    doc_block docs/dead-letters.md queues >"$SCRATCH/jobs.yaml"
    # One receive is meant to find nothing, so only the last command decides.
    doc_block docs/dead-letters.md fail | (cd "$SCRATCH" && bash -x) | grep 'dead letter: from jobs'
    stop_broker
    unset CMQ_DATA_DIR

    echo "--- the fixture for pytest"
    doc_block docs/test-your-app.md pytest >"$SCRATCH/test_app.py"
    run_pytest "$SCRATCH/test_app.py"
}

# Runs a block of the manual outside the checkout, because it may write files.
as_reader() {
    env --chdir "$SCRATCH" bash -euxo pipefail
}

follow_tutorial() {
    tutorial_block sdk | as_reader
    run_tutorial create
    run_tutorial send | grep '| mocha$'

    run_worker worker cmq peek drinks-dead
    [[ $(sort "$SCRATCH/worker" | uniq -c | xargs) == "3 cannot make mocha 1 made espresso" ]] || fail "the worker did other work"
    run_tutorial 'dead letter' | tee "$SCRATCH/dead"
    grep -q 'dead letter: from drinks' "$SCRATCH/dead"
    grep -qi 'dead.lettered' "$SCRATCH/dead"
    run_worker redrive grep -x 'made mocha' "$SCRATCH/worker"

    run_tutorial topics | tee "$SCRATCH/topics"
    [[ $(grep -c ' received order 42 is paid$' "$SCRATCH/topics") == 2 ]] || fail "the publish did not reach both queues"
}

# tutorial_script NAME: a block of the tutorial, with the variables that its reader still has from the first one.
tutorial_script() {
    tutorial_block sdk | grep '^export'
    tutorial_block "$1"
}

run_tutorial() {
    tutorial_script "$1" | as_reader
}

# run_worker NAME CONDITION...: runs a block that ends with the worker, and stops the worker when the condition holds.
run_worker() {
    local until=$((SECONDS + READY_WITHIN_S)) script worker
    script="$(tutorial_script "$1" | sed 's|^\.venv/bin/python worker|exec &|')"
    env --chdir "$SCRATCH" bash -euxo pipefail -c "$script" >"$SCRATCH/worker" &
    worker=$!
    until "${@:2}" &>/dev/null; do
        kill -0 "$worker" || fail "the worker ended by itself"
        ((SECONDS < until)) || fail "this still fails after $READY_WITHIN_S s: ${*:2}"
        sleep 0.2
    done
    kill "$worker"
    wait "$worker" || true
}

# Prints the name of a file with a console key, without which a broker with credentials does not start.
console_key() {
    [[ -e $SCRATCH/console.key ]] || echo a-console-key-for-tests >"$SCRATCH/console.key"
    echo "$SCRATCH/console.key"
}

need_default_ports() {
    local port
    hold ports
    for port in 9324 9326; do
        ! (: <"/dev/tcp/127.0.0.1/$port") 2>/dev/null || fail "port $port is in use"
    done
}

# The README's command. Its own debug build would compile the dependencies again, without the features of the tests. So `full` adds
# `--release`, and other runs pass the README's flags to the broker that is built. CMQ_DATA_DIR names the directory.
readme_serve() {
    if [[ $BROKER_PROGRAM == "$RELEASE_BROKER" ]]; then
        readme_block serve | sed 's/^cargo run/& --release/'
    else
        readme_block serve | sed "s|^cargo run -p cmq-broker --|$BROKER_PROGRAM|"
    fi | sed 's/ --data-dir quickstart-data//'
}

# start_broker COMMAND...: starts what the command prints, and waits until it is ready. Sets BROKER.
start_broker() {
    local until=$((SECONDS + READY_WITHIN_S)) script
    need_default_ports
    script="$("$@")"
    # The shell becomes cargo and cargo the broker, so this is the broker's process.
    bash -c "exec $script" &
    BROKER=$!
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
}

# call ACTION [CURL OPTIONS...]
call() {
    curl -sS "$CLIENT/v2/index.php" -d Action="$1" "${@:2}"
    echo
}
