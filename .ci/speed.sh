# shellcheck shell=bash
# The benchmark's gates. They need an idle machine, so this step runs only when it is named.

step_speed() {
    local folder="$CACHE/$LAST_RELEASE"
    need_programs
    need_release "$LAST_RELEASE"
    CARGO_BUILD_BUILD_DIR="$PWD/target" cargo build --locked --release -p cmq-broker \
        --manifest-path "$folder/source/Cargo.toml" --target-dir "$folder/target"
    cargo build --locked --release -p cmq-bench
    target/release/bench gates --dir target --broker "$BROKER_PROGRAM" --last-release "$folder/target/release/cmq-broker"
}
