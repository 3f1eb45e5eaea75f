# shellcheck shell=bash
# The release scripts and the workflows that call them. CONTRIBUTING.md#releases describes these steps.

ACTIONLINT_VERSION=1.7.12

# The wheel and the npm packages, of the debug programs. `packaging` includes this.
step_packages() {
    local work="$SCRATCH/packages"
    build_tests
    install -D --strip --target-directory "$work" target/debug/{cmq-broker,cmq}
    packages/build --level 0 "$work" "$work/dist"
    packages/test "$work/dist"
}

# Packages the programs that the other steps have built.
step_packaging() {
    local programs="$SCRATCH/programs"
    if ((EUID != 0)); then
        skip "it needs root"
        return
    fi
    build_tests
    need_broker
    mkdir "$programs"
    ln -sr "$BROKER_PROGRAM" "$OPERATOR_PROGRAM" target/debug/cmq "$programs"
    build_on_stand_in --programs "$programs" --output "$SCRATCH/dist"
    DIST="$SCRATCH/dist" HELM="$HELM" .ci/release/verify
}

# A whole release in dist/, for a machine that reaches no registry. PROGRAMS names a directory of programs that are built already.
step_release() {
    build_on_stand_in ${PROGRAMS:+--programs "$PROGRAMS"}
    leave_out "the real base image: do not publish these images"
}

step_dist() {
    need_containers
    need_helm
    HELM="$HELM" .ci/release/verify
    with_cluster install_release
    .ci/release/verify cargo_install
}

build_on_stand_in() {
    need_containers
    need_helm
    HELM="$HELM" .ci/release/build "$@"
}

# install_release CLUSTER. The test cluster makes its own images of programs.
install_release() {
    tar --extract --strip-components=1 --directory "$SCRATCH" --file dist/cmq-[0-9]*.tar.gz --wildcards '*/cmq-broker' '*/cmq-operator'
    load_chart_images "$1" charts/cmq "$SCRATCH/cmq-broker" "$SCRATCH/cmq-operator"
    .ci/release/verify chart manifest
}

step_workflows() {
    local tools="$PWD/target/tools/actionlint-$ACTIONLINT_VERSION"
    if [[ -x $tools/bin/actionlint ]]; then
        :
    elif command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$tools" --channel conda-forge "actionlint=$ACTIONLINT_VERSION"
    else
        GOBIN="$tools/bin" go install "github.com/rhysd/actionlint/cmd/actionlint@v$ACTIONLINT_VERSION"
    fi
    # actionlint checks the scripts in a workflow if it finds the lint step's shellcheck.
    PATH="$PWD/.venv/bin:$PATH" "$tools/bin/actionlint"
}
