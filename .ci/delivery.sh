# shellcheck shell=bash
# Changes and mistakes through Git, under real Argo CD and Flux. The folder gitops beside the test cluster's program starts them.

GIT_PORT=18421

step_argocd() {
    has_delivery_tools || return 0
    need_conda argocd-cli=3.4.3 redis-server kustomize
    with_cluster deliver argocd
}

step_flux() {
    has_delivery_tools || return 0
    cached flux build_flux
    FLUX_CRDS="$CACHE/flux/crds" PATH="$PATH:$CACHE/flux" with_cluster deliver flux
}

# build_flux FOLDER
build_flux() {
    local name
    local -x CGO_ENABLED=0
    mkdir -p "$1/crds"
    for name in source-controller kustomize-controller helm-controller; do
        cd "${CMQ_TEST_CLUSTER%/*}/gitops/flux/$name" || exit
        go mod download "github.com/fluxcd/$name"
        install -m 644 "$(go list -m -f '{{.Dir}}' "github.com/fluxcd/$name")"/config/crd/bases/*.yaml "$1/crds"
        go build -gcflags='all=-N -l' -o "$1/$name" "github.com/fluxcd/$name"
    done
}

has_delivery_tools() {
    [[ ! -d ${CMQ_TEST_CLUSTER%/*}/gitops ]] || return 0
    skip "it needs a cluster with a folder gitops: see CONTRIBUTING.md#a-real-cluster"
    return 1
}

# deliver TOOL
deliver() {
    local tool="$1" helpers="${CLUSTER%/*}/gitops"
    load_chart_images charts/cmq "$BROKER_PROGRAM" "$OPERATOR_PROGRAM"
    mkdir "$SCRATCH/git-$tool"
    "$helpers/git-http" "$SCRATCH/git-$tool" "$GIT_PORT" 2>/dev/null &
    # shellcheck disable=SC2064 # The trap outlives the variables.
    trap "kill $!; '$helpers/$tool-up' stop '$SCRATCH/$tool'" EXIT
    "$helpers/$tool-up" start "$SCRATCH/$tool"
    [[ $tool != argocd ]] || kubectl patch configmap argocd-cm -n argocd --type merge --patch-file gitops/argocd/argocd-cm.yaml
    python e2e/delivery/mistakes.py "$tool" "$SCRATCH/git-$tool/main" "http://127.0.0.1:$GIT_PORT/main" "$CLUSTER" exec
}
