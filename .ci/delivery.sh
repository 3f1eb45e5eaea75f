# shellcheck shell=bash
# Changes and mistakes through Git, under real Argo CD and Flux. The folder gitops beside the test cluster's program starts them.

ARGOCD_VERSION=3.4.3
GIT_PORT=18421

step_argocd() {
    local prefix="$PWD/target/tools/argocd-$ARGOCD_VERSION"
    has_delivery_tools || return 0
    [[ -x $prefix/bin/argocd ]] ||
        micromamba create --quiet --yes --prefix "$prefix" --channel conda-forge "argocd-cli=$ARGOCD_VERSION" redis-server kustomize
    PATH="$PATH:$prefix/bin" with_cluster deliver argocd
}

step_flux() {
    local built="$PWD/target/tools/flux" name
    has_delivery_tools || return 0
    mkdir -p "$built/crds"
    for name in source-controller kustomize-controller helm-controller; do
        [[ -x $built/$name ]] || (
            cd "${CMQ_TEST_CLUSTER%/*}/gitops/flux/$name" || exit
            export CGO_ENABLED=0
            go mod download "github.com/fluxcd/$name"
            install -m 644 "$(go list -m -f '{{.Dir}}' "github.com/fluxcd/$name")"/config/crd/bases/*.yaml "$built/crds"
            go build -gcflags='all=-N -l' -o "$built/$name" "github.com/fluxcd/$name"
        )
    done
    FLUX_CRDS="$built/crds" PATH="$PATH:$built" with_cluster deliver flux
}

has_delivery_tools() {
    [[ ! -d ${CMQ_TEST_CLUSTER%/*}/gitops ]] || return 0
    skip "it needs a cluster with a folder gitops: see CONTRIBUTING.md#a-real-cluster"
    return 1
}

# deliver CLUSTER TOOL
deliver() {
    local cluster="$1" tool="$2" helpers="${1%/*}/gitops"
    need_ledger
    load_chart_images "$cluster" charts/cmq "$BROKER_PROGRAM" "$OPERATOR_PROGRAM"
    mkdir "$SCRATCH/git-$tool"
    "$helpers/git-http" "$SCRATCH/git-$tool" "$GIT_PORT" 2>/dev/null &
    # shellcheck disable=SC2064 # The trap outlives the variables.
    trap "kill $!; '$helpers/$tool-up' stop '$SCRATCH/$tool'" EXIT
    "$helpers/$tool-up" start "$SCRATCH/$tool"
    [[ $tool != argocd ]] || kubectl patch configmap argocd-cm -n argocd --type merge --patch-file gitops/argocd/argocd-cm.yaml
    .venv/bin/python -B e2e/delivery/mistakes.py "$tool" "$SCRATCH/git-$tool/main" "http://127.0.0.1:$GIT_PORT/main" "$cluster" exec
}
