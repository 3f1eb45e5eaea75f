# shellcheck shell=bash
# `cmq` against real brokers, with the commands of docs/cli.md and docs/on-call.md.

step_cli() {
    need_kubectl
    test_cli -n 3 e2e/cli --ignore e2e/cli/test_migration.py --ignore e2e/cli/test_move.py --ignore e2e/cli/test_room.py \
        --ignore e2e/cli/test_source.py --ignore e2e/cli/test_certificates.py --ignore e2e/cli/test_import_teams.py \
        --ignore-glob 'e2e/cli/test_work*.py'
}

# `cmq import`, `cmq move` and the source of a Queue, killed halfway.
step_migration() {
    test_cli -n 3 e2e/cli/test_migration.py e2e/cli/test_import_teams.py e2e/cli/test_move.py e2e/cli/test_source.py
}

# The drill of docs/backup.md#site-loss. The second run only keeps the measurement working.
step_site_loss() {
    need_programs
    python e2e/site-loss/drill.py "$BROKER_PROGRAM" target/debug/cmq
    python e2e/site-loss/drill.py "$BROKER_PROGRAM" target/debug/cmq --latency --interval 0.5 --delayed 1000
}

test_cli() {
    need_programs
    run_pytest "$@"
}
