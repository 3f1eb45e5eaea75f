# shellcheck shell=bash
# The programs of earlier releases, built from this repository's history.

# 0.5.0, which a cluster can be rolled from.
export LAST_RELEASE=71479160
FORMAT_1_RELEASE=4e862080

# need_release COMMIT: leaves the sources in $CACHE/COMMIT/source, and debug programs beside them.
need_release() {
    cached "$1" build_release "$1"
}

# build_release FOLDER COMMIT
build_release() {
    # With the features of a test build, the dependencies are compiled already. The simulator would add its planted faults.
    local selection=(--workspace --exclude cmq-sim --exclude cmq-fuzz --examples) programs=(cmq-broker cmq-operator)
    if [[ $2 == "$FORMAT_1_RELEASE" ]]; then
        programs=(cmq-broker)
        selection=(-p cmq-broker --config profile.dev.opt-level=0 --config 'profile.dev.package."*".opt-level=0')
    fi
    git cat-file -e "$2^{commit}" || fail "commit $2 is not in this clone; run: git fetch --unshallow"
    mkdir -p "$1/source"
    # Cargo tells two commits with one version apart only by modification times.
    git archive "$2" | tar --extract --touch --directory "$1/source"
    CARGO_INCREMENTAL=0 CARGO_PROFILE_DEV_DEBUG=false CARGO_BUILD_BUILD_DIR="$PWD/target" cargo build --locked --quiet \
        --manifest-path "$1/source/Cargo.toml" --target-dir "$SCRATCH/$2" "${selection[@]}" "${programs[@]/#/--bin=}"
    cp "${programs[@]/#/$SCRATCH/$2/debug/}" "$1"
}
