# shellcheck shell=bash
# The builds, lints and tests of the Rust code.

DEBUG_BROKER=target/debug/cmq-broker
RELEASE_BROKER=target/release/cmq-broker
# An optimized operator takes longer to build than all tests that use it.
export OPERATOR_PROGRAM=target/debug/cmq-operator
# Tests that compute for minutes and have a clock of their own. They can run beside those that wait for real time.
SIMULATIONS=(no_seed_finds_anything every_bug_is_found every_scenario_survives_every_fault_at_every_write
    many_seeds_keep_the_delivery_rules every_delivery_bug_breaks_its_rule many_seeds_store_each_tick_once
    many_seeds_lose_nothing_at_the_bounds many_seeds_undo_all_that_was_kept many_seeds_back_up_every_job
    many_seeds_replay_without_a_gap every_replay_bug_breaks_its_rule)

# The tests and all programs, with the features of `cargo test --workspace` so that nothing is built twice. Then BROKER_PROGRAM.
need_programs() {
    cargo build --locked --quiet --workspace --tests --bins
    [[ $BROKER_PROGRAM != "$RELEASE_BROKER" ]] || cargo build --locked --release -p cmq-broker
}

step_fmt() {
    cargo fmt --all --check
}

step_clippy() {
    cargo clippy --locked --workspace --all-targets --all-features -- -D warnings
}

step_plain_build() {
    cargo check --locked -p cmq-broker
}

step_docs() {
    RUSTDOCFLAGS="-D warnings" cargo doc --locked --workspace --no-deps
}

# features SELECTION...: the crates that Cargo builds for it, each with its features.
features() {
    cargo tree --locked --edges normal,build --prefix none --format '{p} {f}' "$@" | sed 's/ (\*)//' | sort -u
}

step_dependencies() {
    features -p cmq-broker >"$SCRATCH/broker-features"
    features >"$SCRATCH/all-features"
    ! comm -23 "$SCRATCH"/{broker,all}-features | grep . ||
        fail "cargo build compiles these again after cargo build -p cmq-broker: give them the same features in broker/Cargo.toml"
    ! grep -E '^cmq-.*\) .*(test-faults|test-support|fuzzing)' "$SCRATCH/all-features" || fail "a plain cargo build has test features"
    cargo-deny --workspace check licenses bans sources
}

step_advisories() {
    # The database is a git repository, which not every machine reaches.
    if timeout --foreground 120 cargo-deny --workspace fetch db; then
        cargo-deny --workspace --offline check advisories
    else
        skip "the database is out of reach"
    fi
}

# Some tests check that generated files (crds/manifests, docs/reference) are up to date.
step_test() {
    BROKER_PROGRAM=$DEBUG_BROKER need_programs
    readme_block test | env -u BROKER_PROGRAM bash -euxo pipefail
}

step_seeds() {
    run_seeds 50
}

step_campaign() {
    run_seeds 500
}

run_seeds() {
    BROKER_PROGRAM=$DEBUG_BROKER need_programs
    # So few seeds do not meet each rare state a hundred times.
    target/debug/campaign --seeds "$1" --cell-min 0
}

step_simulations() {
    cargo test --locked --workspace --tests --no-fail-fast -- --ignored "${SIMULATIONS[@]}" | tee "$SCRATCH/simulations"
    (($(grep -c '^test .* \.\.\. ok$' "$SCRATCH/simulations") == ${#SIMULATIONS[@]})) || fail "not all of these ran: ${SIMULATIONS[*]}"
}

# What the protocols promise holds for any number of shards and processes.
step_shapes() {
    local modules=(cmq:: sqs:: sns:: client:: scope_tests::) tests module shape
    # `cargo test -p cmq-api` would compile the dependencies again, with fewer features, and would not build the broker.
    tests="$(cargo test --locked --workspace --tests --no-run --message-format=json-render-diagnostics |
        grep -oP '"executable":"\K[^"]*/cmq_api-\w+')"
    for module in "${modules[@]}"; do
        grep -q "^$module" <<<"$("$tests" --list)" || fail "cmq-api has no tests in $module"
    done
    for shape in shards cluster; do
        CMQ_TEST_SHAPE=$shape "$tests" --test-threads "${RUST_TEST_THREADS:-6}" "${modules[@]}"
    done
}
