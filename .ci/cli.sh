# shellcheck shell=bash
# `cmq` against real brokers, with the commands of docs/cli.md and docs/on-call.md.

step_cli() {
    test_cli e2e/cli --ignore e2e/cli/test_migration.py --ignore e2e/cli/test_move.py --ignore e2e/cli/test_old_broker.py \
        --ignore e2e/cli/test_room.py --ignore-glob 'e2e/cli/test_work*.py'
}

# `cmq import` and `cmq move`, killed halfway.
step_migration() {
    test_cli e2e/cli/test_migration.py e2e/cli/test_move.py
}

# The drill of docs/backup.md#site-loss. The second run only keeps the measurement working.
step_site_loss() {
    build_tests
    need_broker
    python3 -B e2e/site-loss/drill.py "$BROKER_PROGRAM" target/debug/cmq
    python3 -B e2e/site-loss/drill.py "$BROKER_PROGRAM" target/debug/cmq --latency --interval 0.5 --delayed 1000
}

test_cli() {
    build_tests
    need_broker
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/cli/requirements.txt
    # The volumes of the tests would add up to many gigabytes.
    BROKER_PROGRAM=$BROKER_PROGRAM .venv/bin/python -B -m pytest --quiet -p no:cacheprovider -o tmp_path_retention_policy=failed "$@"
}
