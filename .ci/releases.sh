# shellcheck shell=bash
# The programs of earlier releases, built from this repository's history.

LAST_RELEASE=825601a4
# Those that can be rolled from, newest first: 0.4.0, 0.3.0, 0.2.0 and 0.1.0.
RELEASES=("$LAST_RELEASE" ee530fa4 8560191c 1c0bbb34)
FORMAT_1_RELEASE=4e862080

# extract_release COMMIT FOLDER
extract_release() {
    git cat-file -e "$1^{commit}" || fail "commit $1 is not in this clone; run: git fetch --unshallow"
    mkdir -p "$2"
    # Cargo tells two commits with one version apart only by modification times.
    git archive "$1" | tar --extract --touch --directory "$2"
}

# need_release COMMIT: leaves the sources in target/releases/COMMIT/source, and debug programs beside them.
# The programs never change, so they are also kept outside ./target, which is often removed.
need_release() (
    local folder="$PWD/target/releases/$1" programs=(cmq-broker cmq-operator) cache
    cache="${XDG_CACHE_HOME:-$HOME/.cache}/cmq/$1-$(rustc -vV | cksum | cut -d ' ' -f 1)"
    # With the features of a test build, the dependencies are compiled already. The simulator would add its planted faults.
    local selection=(--workspace --exclude cmq-sim --exclude cmq-fuzz --examples)
    if [[ $1 == "$FORMAT_1_RELEASE" ]]; then
        programs=(cmq-broker)
        selection=(-p cmq-broker --config profile.dev.opt-level=0 --config 'profile.dev.package."*".opt-level=0')
    fi
    mkdir -p "$folder" "$cache"
    exec 9>"$cache/../lock"
    flock 9
    [[ ! -e $folder/built ]] || return 0
    extract_release "$1" "$folder/source"
    if [[ ! -e $cache/built ]]; then
        CARGO_BUILD_BUILD_DIR="$PWD/target" cargo build --locked --quiet --manifest-path "$folder/source/Cargo.toml" \
            --target-dir "$folder/target" "${selection[@]}" "${programs[@]/#/--bin=}"
        cp "${programs[@]/#/$folder/target/debug/}" "$cache"
        touch "$cache/built"
    fi
    cp "${programs[@]/#/$cache/}" "$folder"
    touch "$folder/built"
)

build_releases() {
    local release
    for release in "${RELEASES[@]}" "$FORMAT_1_RELEASE"; do
        need_release "$release"
    done
}
