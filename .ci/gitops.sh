# shellcheck shell=bash
# The files of gitops/ through Kustomize, kubeconform, Argo CD's Lua interpreter and Flux's kstatus. None of it needs a cluster.

step_gitops() {
    local -x CMQ_STATUSES="$SCRATCH/statuses" KUBECONFIG=/dev/null PATH="$PWD/target/gitops:$PATH"
    need_kubectl
    go -C e2e/gitops/go build -buildvcs=false -o "$PWD/target/gitops/" . tool
    mkdir "$CMQ_STATUSES"
    # No fault has this name, so each scenario of the operator runs once.
    CMQ_FAULT=no-such-fault cargo test --locked --quiet --workspace --tests -- --ignored every_scenario_survives_every_fault_at_every_write
    run_pytest e2e/gitops
}
