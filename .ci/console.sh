# shellcheck shell=bash
# The web console: checks of its sources, and flows in Chromium against real brokers.

step_console_lint() {
    local file
    need_console_tools
    npm --prefix broker/console run --silent check
    # The lock file has the package's checksum, so equal files are those that were published.
    for file in $(git ls-files 'broker/console/vendor/*.js'); do
        cmp "$file" "${file/vendor/node_modules}" || fail "run: npm --prefix broker/console run vendor"
    done
}

step_console() {
    need_browser
    console_tests -k first_minute
}

step_console_flows() {
    need_console_tools
    need_browser
    build_clients
    command -v jq >/dev/null || install_packages jq
    command -v go >/dev/null || leave_out "the snippets for Go, because go is not installed"
    console_tests
    # The step `clients` runs the SDKs against three brokers, and the other tests choose their own number.
    console_tests --brokers 3 -k 'not (snippets or cluster_loses or brokers_clock or on_call)'
}

need_console_tools() {
    command -v npm >/dev/null || fail "the console's checks need npm and Node.js 20.19 or later"
    npm --prefix broker/console ci --ignore-scripts --no-audit --no-fund --loglevel=error
}

need_browser() {
    command -v "${CHROMIUM:-chromium}" >/dev/null || install_packages chromium fonts-dejavu-core
    need_venv
    .venv/bin/pip install --quiet --disable-pip-version-check --requirement e2e/console/requirements.txt
}

console_tests() {
    need_broker
    env BROKER_PROGRAM="$BROKER_PROGRAM" .venv/bin/pytest --quiet e2e/console "$@"
}
