# shellcheck shell=bash
# The promises of docs/upgrade.md, against earlier releases. broker/tests/releases opens what they stored.

step_surface() {
    need_programs
    python e2e/upgrade/surface.py . "$BROKER_PROGRAM" "$OPERATOR_PROGRAM" target/debug/cmq --check e2e/upgrade/surface-*.txt
}

step_upgrade() {
    local old="$CACHE/$LAST_RELEASE"
    need_programs
    need_release "$LAST_RELEASE"
    python e2e/upgrade/roll.py "$old/cmq-broker" "$BROKER_PROGRAM"
    python e2e/upgrade/unfinished.py "$old/cmq-broker" "$BROKER_PROGRAM"
    OLD_BROKER="$old/cmq-broker" run_pytest e2e/cli/test_certificates.py
    crash_loops_on_old_volumes "$old"
    quickstart_on_old_volume "$old"
}

step_helm_upgrade() {
    need_release "$LAST_RELEASE"
    with_cluster upgrade_on_cluster "$CACHE/$LAST_RELEASE"
}

step_format_1() {
    need_programs
    need_release "$FORMAT_1_RELEASE"
    python e2e/upgrade/migrate.py "$CACHE/$FORMAT_1_RELEASE/cmq-broker" "$BROKER_PROGRAM"
}

# quickstart_on_old_volume FOLDER: the README's first message at that release, after its kill, and after the finished upgrade.
quickstart_on_old_volume() {
    local -x CMQ_DATA_DIR="$SCRATCH/old-quickstart" CMQ_PUSH_LOOPBACK_ONLY=true
    start_broker echo "$1/cmq-broker --manifests $1/source/examples/quickstart.yaml"
    send_first_message 1
    kill -KILL "$BROKER"
    wait "$BROKER" || true

    start_broker readme_serve
    send_first_message 2
    curl -sS --fail-with-body -X POST -H 'X-Requested-By: test' "$ADMIN/api/v1/upgrade/finish"
    send_first_message 3
    stop_broker
    expect_newest_engine "$CMQ_DATA_DIR"
}

# send_first_message COUNT: runs the README's block, after which the queue must hold so many messages.
send_first_message() {
    local found
    readme_block 'first message' | bash -euxo pipefail | grep '<Body>hello</Body>'
    found="$(curl -sS "$ADMIN/api/v1/queues/orders/messages?state=any&body=full" | grep -o '"text":"hello"' | wc -l)"
    ((found == $1)) || fail "the queue holds $found of $1 messages"
}

# crash_loops_on_old_volumes FOLDER: each broker is of that release until its first fault. The upgrade finishes between later faults.
crash_loops_on_old_volumes() {
    local -x OLD_BROKER="$1/cmq-broker" NEW_BROKER="$BROKER_PROGRAM" STARTED="$SCRATCH/started"
    local switching=e2e/upgrade/old-then-new flags=(--topics --forget --broker-arg=--upgrade-wait=0) data=durable/data
    target/debug/kill-loop --broker "$switching" "${flags[@]}" --kills 5 --dir "$SCRATCH/old-alone"
    expect_newest_engine "$SCRATCH/old-alone/$data"
    BROKER_PROGRAM=$switching cluster_loop "${flags[@]}" --broker-arg=--shards=3 --kills 3 --pauses 1 --stops 1 --outages 2 \
        --acks 300 --connections 5 --dir "$SCRATCH/old-cluster"
    expect_newest_engine "$SCRATCH/old-cluster/broker-1/$data"
}

# expect_newest_engine DATA_DIR: the catalogue and every shard of this volume have finished the upgrade.
expect_newest_engine() {
    local found newest
    newest="$(cd e2e/upgrade && python -c 'import process; print(process.newest_engine_version())')"
    found="$("$BROKER_PROGRAM" inspect --data-dir "$1" --output=json | grep -oP '"engineVersion": ?\K\d+' | sort -u)"
    [[ $found == "$newest" ]] || fail "$1 has the engine versions $found, not $newest"
}

# upgrade_on_cluster FOLDER: `helm upgrade` from that release under load, on a cluster that is up and empty.
upgrade_on_cluster() {
    load_chart_images "$1/source/charts/cmq" "$1/cmq-broker" "$1/cmq-operator"
    load_chart_images charts/cmq "$BROKER_PROGRAM" "$OPERATOR_PROGRAM"
    python e2e/upgrade/helm.py "$1/source/charts/cmq" charts/cmq "$CLUSTER" exec
}

# load_chart_images CHART BROKER OPERATOR: loads the programs as the chart's default images.
load_chart_images() {
    local tag
    tag="$(sed -n 's/^appVersion: //p' "$1/Chart.yaml")"
    "$CLUSTER" image "cmq-broker:$tag" "$2"
    "$CLUSTER" image "cmq-operator:$tag" "$3"
}
