# shellcheck shell=bash
# The gate's samples of the long suites. `.ci/run full` runs each suite whole instead.

# A sample of `crash`.
step_kills() {
    local power=(--forget)
    build_tests
    need_broker
    if [[ ! -w /dev/fuse ]]; then
        power=()
        leave_out "loss of power: there is no /dev/fuse"
    fi
    target/debug/kill-loop --broker "$BROKER_PROGRAM" "${power[@]}" --kills 3 --acks 300
}

# A sample of `simulations`.
step_seeds() {
    build_tests
    # So few seeds do not meet every kind of fault.
    target/debug/campaign --seeds 50 --cell-min 0
}

# A sample of `cluster`.
step_smoke() {
    if uses_kind; then on_kind smoke; else with_cluster on_cluster smoke; fi
}
