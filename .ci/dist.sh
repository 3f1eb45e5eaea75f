# shellcheck shell=bash
# The release scripts and the workflows that call them. CONTRIBUTING.md#releases describes these steps.

# The wheel and the npm packages, of the debug programs. `packaging` includes this.
step_packages() {
    local work="$SCRATCH/packages"
    need_programs
    install -D --strip --target-directory "$work" target/debug/{cmq-broker,cmq}
    packages/build --level 0 "$work" "$work/dist"
    packages/test "$work/dist"
}

# Packages the programs that the other steps have built.
step_packaging() {
    local programs="$SCRATCH/programs"
    need_programs
    mkdir "$programs"
    ln -sr "$BROKER_PROGRAM" "$OPERATOR_PROGRAM" target/debug/cmq "$programs"
    build_on_stand_in --programs "$programs" --output "$SCRATCH/dist"
    DIST="$SCRATCH/dist" .ci/release/verify
}

# A whole release in dist/, for a machine that reaches no registry. PROGRAMS names a directory of programs that are built already.
step_release() {
    build_on_stand_in ${PROGRAMS:+--programs "$PROGRAMS"}
    echo "These images lack the real base image: do not publish them."
}

step_dist() {
    need_containers
    need_helm
    .ci/release/verify
    with_cluster install_release
    .ci/release/verify cargo_install
}

build_on_stand_in() {
    need_containers
    need_helm
    .ci/release/build "$@"
}

# The test cluster makes its own images of programs.
install_release() {
    tar --extract --strip-components=1 --directory "$SCRATCH" --file dist/cmq-[0-9]*.tar.gz --wildcards '*/cmq-broker' '*/cmq-operator'
    load_chart_images charts/cmq "$SCRATCH/cmq-broker" "$SCRATCH/cmq-operator"
    .ci/release/verify chart manifest
}

step_workflows() {
    need_conda actionlint=1.7.12
    actionlint
}
