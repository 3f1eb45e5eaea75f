# shellcheck shell=bash
# The areas of e2e on the real cluster that CMQ_TEST_CLUSTER names.

step_smoke() {
    run_areas smoke
}

step_areas() {
    run_areas pod-killed scale roll service-accounts closed teams consent rename undo deletion namespace move
}

step_cluster() {
    python -m unittest discover e2e/clients/python
    run_areas --core
    with_cluster e2e/kinds.py --broker "$BROKER_PROGRAM"
    # As on OpenShift.
    CLUSTER_ADMISSION=OwnerReferencesPermissionEnforcement with_cluster on_cluster helm-wait
}

# run_areas ARGUMENTS...: the suite on a new cluster.
run_areas() {
    if [[ $CMQ_TEST_CLUSTER == kind ]] && command -v kind >/dev/null; then
        need_helm
        need_programs
        hold cluster
        e2e/run --suite target/debug/cmq-e2e "$@"
    else
        with_cluster on_cluster "$@"
    fi
}

# with_cluster COMMAND...: runs it beside a new cluster, which KUBECONFIG and CLUSTER name.
with_cluster() {
    CLUSTER=$CMQ_TEST_CLUSTER
    if [[ $CLUSTER == kind || $CLUSTER == none ]]; then
        skip "it needs a cluster: see CMQ_TEST_CLUSTER in CONTRIBUTING.md#a-real-cluster"
        return
    fi
    [[ -x $CLUSTER ]] || fail "CMQ_TEST_CLUSTER is $CLUSTER: set it to kind, none or the path of a program"
    need_programs
    hold cluster
    # The program may install packages.
    flock --close "$CACHE/apt.lock" "$CLUSTER" up
    (
        trap '"$CLUSTER" down' EXIT
        use_cluster "$CLUSTER"
        ("$@")
    )
}

# use_cluster CLUSTER: sets KUBECONFIG and PATH for it. Never goes on with the cluster that happens to be current.
use_cluster() {
    local environment
    unset KUBECONFIG
    # In one line with `eval` a failure would be lost.
    environment="$("$1" env)" || fail "the test cluster does not say how to reach it"
    eval "$environment"
    [[ -s ${KUBECONFIG:-} ]] || fail "the test cluster has no KUBECONFIG"
}

# on_cluster ARGUMENTS...: the suite on a cluster that is up.
on_cluster() {
    local launcher
    # The cluster has no command that stops its API server, so signals do. The launcher stops with its child, and needs SIGCONT too.
    launcher="$(<"$(dirname "$KUBECONFIG")/pid/kube-apiserver")"
    # shellcheck disable=SC2016 # The suite sets NODE.
    e2e/run --current --load "$CLUSTER image" --client-runner "$CLUSTER exec" --client-node node-1 \
        --broker "$BROKER_PROGRAM" --operator "$OPERATOR_PROGRAM" --suite target/debug/cmq-e2e \
        --growing-class standard --fixed-class fixed --busybox-image cluster.local/busybox:1 \
        --node-stop "$CLUSTER"' stop-node "${NODE#node-}"' --node-start "$CLUSTER"' start-node "${NODE#node-}"' \
        --node-isolate "$CLUSTER"' isolate-node "${NODE#node-}"' --node-rejoin "$CLUSTER"' rejoin-node "${NODE#node-}"' \
        --api-server-stop "pkill -STOP -P $launcher" --api-server-start "pkill -CONT -P $launcher && kill -CONT $launcher" \
        "$@"
}
