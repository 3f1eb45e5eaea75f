# shellcheck shell=bash
# The web console: checks of its sources, and flows in Chromium against real brokers.

OAUTH2_PROXY_VERSION=7.15

step_console_lint() {
    local file
    need_console_tools
    npm --prefix broker/console run --silent check
    # ESLint ignores files outside its folder.
    (cd broker/console && node_modules/.bin/eslint --max-warnings 0 --stdin --stdin-filename issuer.js) <e2e/console/issuer/issuer.js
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
    need_sign_in_tools
    build_clients
    command -v jq >/dev/null || install_packages jq
    command -v go >/dev/null || leave_out "the snippets for Go, because go is not installed"
    console_tests
    # The step `clients` runs the SDKs against three brokers, and the other tests choose their own number.
    console_tests --brokers 3 -k 'not (snippets or cluster_loses or brokers_clock or on_call or test_people)'
}

need_console_tools() {
    need_node
    npm --prefix broker/console ci --ignore-scripts --no-audit --no-fund --loglevel=error
}

# What e2e/console/test_people.py runs beside the broker: an issuer, oauth2-proxy and cmq.
need_sign_in_tools() {
    local tools=$PWD/target/tools/oauth2-proxy
    need_package_tools e2e/console/issuer
    build_tests
    [[ -x $tools/bin/oauth2-proxy ]] && return
    if command -v micromamba >/dev/null; then
        micromamba create --quiet --yes --prefix "$tools" --channel conda-forge "oauth2-proxy=$OAUTH2_PROXY_VERSION"
    else
        leave_out "oauth2-proxy, for there is no micromamba"
    fi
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
