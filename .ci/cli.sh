# shellcheck shell=bash
# `cmq` against real brokers, with the commands of docs/cli.md.

step_cli() {
    test_cli e2e/cli --ignore e2e/cli/test_migration.py --ignore e2e/cli/test_old_broker.py
}

# `cmq import` and `cmq move`, killed halfway.
step_migration() {
    test_cli e2e/cli/test_migration.py
}

test_cli() {
    build_tests
    need_broker
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/cli/requirements.txt
    BROKER_PROGRAM=$BROKER_PROGRAM .venv/bin/python -B -m pytest --quiet -p no:cacheprovider "$@"
}
