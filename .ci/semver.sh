# shellcheck shell=bash
# Rust programs written for the last release still compile: cargo-semver-checks compares each library crate with it.

# It must know the rustdoc JSON format of the compiler.
SEMVER_CHECKS_VERSION=0.52.0

step_semver() {
    local baseline file broken=()
    need_semver_checks
    baseline="target/releases/$LAST_RELEASE/rustdoc-$(rustc --version | cut -d ' ' -f 2)"
    if [[ ! -d $baseline ]]; then
        extract_release "$LAST_RELEASE" "$SCRATCH/baseline"
        rustdoc_json "$SCRATCH/baseline" "$baseline"
    fi
    rustdoc_json . "$SCRATCH/rustdoc"
    for file in "$baseline"/*.json; do
        # Without --release-type, a new minor version before 1.0 may break anything.
        "$SEMVER_CHECKS" semver-checks --release-type minor --baseline-rustdoc "$file" \
            --current-rustdoc "$SCRATCH/rustdoc/${file##*/}" || broken+=("$(basename "$file" .json)")
    done
    ((${#broken[@]} == 0)) || fail "not compatible with $LAST_RELEASE: ${broken[*]}; see CONTRIBUTING.md, \"How released types grow\""
}

# rustdoc_json WORKSPACE FOLDER: one file for each library. With --baseline-rev, the tool would build the dependencies of each crate anew.
rustdoc_json() {
    local out="$PWD/target/semver"
    rm -rf "$out/doc"
    RUSTDOC="$PWD/.ci/rustdoc-json" CARGO_BUILD_BUILD_DIR="$PWD/target" cargo doc --locked --quiet --manifest-path "$1/Cargo.toml" \
        --target-dir "$out" --workspace --lib --no-deps --all-features
    mkdir -p "$(dirname "$2")"
    mv "$out/doc" "$2"
}

# Sets SEMVER_CHECKS. It is built without optimization, which would take most of the time.
need_semver_checks() {
    SEMVER_CHECKS="$(command -v cargo-semver-checks || true)"
    if [[ -z $SEMVER_CHECKS || $("$SEMVER_CHECKS" --version) != "cargo-semver-checks $SEMVER_CHECKS_VERSION" ]]; then
        cargo install --locked --quiet --debug --config 'profile.dev.package."*".opt-level=0' \
            --root target/tools "cargo-semver-checks@$SEMVER_CHECKS_VERSION"
        SEMVER_CHECKS=target/tools/bin/cargo-semver-checks
    fi
}
