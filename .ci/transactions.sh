# shellcheck shell=bash
# The examples of docs/transactions.md, against PostgreSQL and three brokers.

step_transactions() {
    local programs=(/usr/lib/postgresql/*/bin)
    if [[ ! -x ${programs[-1]}/initdb ]] && ! command -v initdb >/dev/null; then
        unpack_postgresql "$SCRATCH/postgresql"
        programs=("$SCRATCH"/postgresql/usr/lib/postgresql/*/bin)
        # Under root, the tests run the server as `nobody`.
        chmod a+x "$SCRATCH"
    fi
    need_broker
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/transactions/requirements.txt
    PATH=${programs[-1]}:$PATH BROKER_PROGRAM=$BROKER_PROGRAM .venv/bin/python -B -m pytest --quiet -p no:cacheprovider e2e/transactions
}

# unpack_postgresql DIR: installs only the server's libraries, because its package would start a system service.
unpack_postgresql() {
    local server libraries
    command -v apt-get >/dev/null || fail "please install PostgreSQL, and put its initdb on the PATH"
    # This also updates the package lists for apt-cache.
    install_packages tzdata
    server="$(LC_ALL=C apt-cache depends postgresql | grep -oP ' Depends: \Kpostgresql-\d+$')"
    mapfile -t libraries < <(LC_ALL=C apt-cache depends "$server" | grep -oP ' Depends: \Klib\S+')
    install_packages "${libraries[@]}"
    (cd "$SCRATCH" && apt-get download -q "$server")
    dpkg-deb -x "$SCRATCH/$server"_*.deb "$1"
}
