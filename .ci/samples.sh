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

# A sample of `clients`.
step_production() {
    local python=.venv/bin/python PATH="$PATH:/usr/sbin" shape
    need_broker
    need_balancer
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/clients/python/requirements.txt "$(grep ^cryptography= "$SNS_SDKS/requirements.txt")"
    shape=$(production_shape "$python")
    run_clients "$shape $(sns_signing)" \
        "$python $SDKS/boto3_test.py $CLIENT --token queues. dead_letters. move_tasks. tags_and_permissions." \
        "$python $SNS_SDKS/boto3_test.py $CLIENT --token --team" \
        "$python e2e/clients/python/topics.py $CLIENT --secret-id $TEAM_ID --secret-key $TEAM_SECRET --team"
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
