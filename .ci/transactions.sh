# shellcheck shell=bash
# The examples of docs/transactions.md, against PostgreSQL and three brokers.

step_transactions() {
    need_programs
    # Under root, the tests run the server as `nobody`, who cannot read the cache.
    chmod a+x "$SCRATCH"
    install_conda "$SCRATCH/postgresql" postgresql=18
    PATH="$SCRATCH/postgresql/bin:$PATH" run_pytest e2e/transactions
}
