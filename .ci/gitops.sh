# shellcheck shell=bash
# The files of gitops/ through Kustomize, kubeconform, Argo CD's Lua interpreter and Flux's kstatus. None of it needs a cluster.

KUBECTL_VERSION=1.34.3

step_gitops() {
    local built="$PWD/target/gitops"
    local -x CMQ_STATUSES="$SCRATCH/statuses"
    local -x KUBECONFIG=/dev/null
    local kubectl="$PWD/target/tools/kubectl-$KUBECTL_VERSION"
    if [[ ! -x $kubectl/bin/kubectl ]] && command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$kubectl" --channel conda-forge "kubernetes-client=$KUBECTL_VERSION"
    fi
    if ! command -v go >/dev/null || ! PATH="$kubectl/bin:$PATH" command -v kubectl >/dev/null; then
        skip "it needs go and kubectl"
        return
    fi
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/gitops/requirements.txt
    go -C e2e/gitops/go build -buildvcs=false -o "$built/bin/" . tool
    # The step `simulations` saves the statuses too.
    if [[ ! -d $CMQ_STATUSES ]]; then
        mkdir "$CMQ_STATUSES"
        # No fault has this name, so each scenario of the operator runs once.
        CMQ_FAULT=no-such-fault cargo test --locked --quiet --workspace --tests -- --ignored every_scenario_survives_every_fault_at_every_write
    fi
    PATH="$built/bin:$kubectl/bin:$PATH" .venv/bin/python -B -m pytest --quiet -p no:cacheprovider e2e/gitops
}
