# The core areas of e2e on the real cluster that CMQ_TEST_CLUSTER names.

step_cluster() {
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/clients/python/requirements.txt
    PYTHONDONTWRITEBYTECODE=1 .venv/bin/python -m unittest discover e2e/clients/python
    if uses_kind; then
        on_kind --core
        leave_out "growing volumes and e2e/kinds.py, which need a command in CMQ_TEST_CLUSTER"
    else
        leave_out "kind, which needs Docker"
        with_cluster core_areas
        # As on OpenShift.
        CLUSTER_ADMISSION=OwnerReferencesPermissionEnforcement with_cluster on_cluster helm-wait
    fi
}

uses_kind() {
    [[ $CMQ_TEST_CLUSTER == kind ]] && command -v kind >/dev/null
}

# on_kind ARGUMENTS...: the suite on a new kind cluster.
on_kind() {
    need_helm
    build_tests
    PATH="$PATH:${HELM%/*}" e2e/run --suite target/debug/cmq-e2e "$@"
}

core_areas() {
    on_cluster "$1" --core
    e2e/kinds.py --broker "$BROKER_PROGRAM"
}

step_helm_upgrade() {
    local release
    for release in "${RELEASES[@]}"; do
        with_cluster upgrade_on_cluster "$release"
    done
}

# with_cluster FUNCTION ARGUMENTS...: calls FUNCTION CLUSTER ARGUMENTS... on a new cluster.
with_cluster() {
    local cluster="$CMQ_TEST_CLUSTER"
    if [[ $cluster == kind || $cluster == none ]]; then
        skip "it needs a cluster: see CMQ_TEST_CLUSTER in CONTRIBUTING.md#a-real-cluster"
        return
    fi
    [[ -x $cluster ]] || fail "CMQ_TEST_CLUSTER is $cluster: set it to kind, none or the path of a program"
    build_tests
    need_broker
    "$cluster" up
    TAKE_DOWN=("$cluster" down)
    (
        use_cluster "$cluster"
        "$1" "$cluster" "${@:2}"
    )
    "$cluster" down
    TAKE_DOWN=()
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

# on_cluster CLUSTER ARGUMENTS...: the suite on a cluster that is up.
on_cluster() {
    local cluster="$1" launcher
    # The cluster has no command that stops its API server, so signals do. The launcher stops with its child, and needs SIGCONT too.
    launcher="$(<"$(dirname "$KUBECONFIG")/pid/kube-apiserver")"
    e2e/run --current --load ".ci/load-image $cluster" --client-runner "$cluster exec" --client-node node-1 \
        --broker "$BROKER_PROGRAM" --operator "$OPERATOR_PROGRAM" --suite target/debug/cmq-e2e \
        --growing-class standard --fixed-class fixed --busybox-image cluster.local/busybox:1 \
        --node-stop "$cluster"' stop-node "${NODE#node-}"' --node-start "$cluster"' start-node "${NODE#node-}"' \
        --node-isolate "$cluster"' isolate-node "${NODE#node-}"' --node-rejoin "$cluster"' rejoin-node "${NODE#node-}"' \
        --api-server-stop "pkill -STOP -P $launcher" --api-server-start "pkill -CONT -P $launcher && kill -CONT $launcher" \
        "${@:2}"
}
