# The crash loops in a short form; CONTRIBUTING.md has the long one.

# Several brokers under harm; then the simulator's checker judges what their clients saw.
cluster_loop() {
    target/debug/cluster-loop --broker "$BROKER_PROGRAM" --slack 4 --history "$SCRATCH/history.jsonl" "$@"
    target/debug/check-history "$SCRATCH/history.jsonl"
}

step_kills() {
    local power=(--forget)
    need_programs
    [[ -w /dev/fuse ]] || { power=(); skip "loss of power, for there is no /dev/fuse"; }
    target/debug/kill-loop --broker "$BROKER_PROGRAM" "${power[@]}" --kills 3 --acks 300
}

step_crash() {
    local loop=target/debug/kill-loop
    local harm=(--kills 2 --pauses 1 --stops 1 --outages 2 --acks 300 --fifo-groups 1000)
    need_programs

    echo "--- killed under load"
    "$loop" --broker "$BROKER_PROGRAM" --kills 10
    echo "--- one broker becomes one of three, of five, and is alone again, with kills in between"
    cluster_loop --members 1 --acks 100 --down 0
    echo "--- topics on three brokers, killed, paused and stopped under load"
    cluster_loop --topics --broker-arg=--shards=3 --kills 3 --pauses 1 --stops 1 --outages 2 --acks 300 --connections 5
    [[ -w /dev/fuse ]] || fail "power cuts need /dev/fuse"
    echo "--- power cut under load, with topics"
    "$loop" --broker "$BROKER_PROGRAM" --topics --forget --kills 5
    echo "--- the same while rows move to the tables, and tables are compacted and rewritten"
    CMQ_TEST_SMALL_STORE=1 "$loop" --broker target/debug/cmq-broker --forget --kills 12 --dir "$SCRATCH/small" | tee "$SCRATCH/small.txt"
    # The number of this file counts the changes to the tables of the bodies.
    compgen -G "$SCRATCH/small/durable/data/db/trees/keyspaces/1/v[1-9][0-9]*" || fail "the loop hardly reached the tables"
    grep -q "during a rewrite of tables | [1-9]" "$SCRATCH/small.txt" || fail "no power cut met a rewrite"
    echo "--- power cut while syncs overlap: any of their pages survive"
    CMQ_TEST_SYNC_DELAY_MS=10 "$loop" --broker target/debug/cmq-broker --forget --survival subset --kills 8 --dir "$SCRATCH/overlap"
    grep -rq "overlaps syncs" "$SCRATCH/overlap/log" || fail "no syncs overlapped"
    echo "--- three brokers, killed with their power, paused and stopped under load"
    cluster_loop --forget "${harm[@]}"
    echo "--- power cut without the commit's sync: the loop must find the loss"
    CMQ_TEST_COMMIT_SYNC=off "$loop" --broker target/debug/cmq-broker --forget --survival nothing --kills 5 --expect-loss
}
