# The chart: generated files, lint, what it renders, and the Dockerfile's lint. None of it needs a cluster.

HELM_VERSION=4.3.0

step_chart() {
    need_helm
    charts/generate --check
    python gitops/generate --check
    charts/test
    hadolint Dockerfile e2e/clients/python/Dockerfile
    members_are_in_the_build_context
}

# Cargo builds nothing unless it can read every member of the workspace.
members_are_in_the_build_context() {
    local members member
    members="$(workspace_members)"
    [[ -n $members ]] || fail "cargo names no member of the workspace"
    for member in $members; do
        grep -qxF "!${member%%/*}" .dockerignore || fail ".dockerignore leaves out $member, a member of the workspace"
    done
}

# Prints their folders, one a line.
workspace_members() {
    cargo metadata --no-deps --format-version 1 | python3 -c '
import json, os, sys
for package in json.load(sys.stdin)["packages"]:
    print(os.path.relpath(os.path.dirname(package["manifest_path"])))'
}

need_helm() {
    ! command -v helm >/dev/null || return 0
    cached "helm-$HELM_VERSION" install_helm
    PATH="$PATH:$CACHE/helm-$HELM_VERSION"
}

# install_helm FOLDER: from the test cluster's programs, or built.
install_helm() {
    local programs="${CMQ_TEST_CLUSTER%/*}/programs.tar.xz"
    mkdir "$1"
    if [[ -f $programs ]]; then
        tar -C "$1" -xJf "$programs" helm
    else
        hash go || fail "please install helm, or Go to build it"
        GOBIN="$1" go install "helm.sh/helm/v4/cmd/helm@v$HELM_VERSION"
    fi
}
