# shellcheck shell=bash
# The web console: checks of its sources, and flows in Chromium against real brokers.

step_console_lint() {
    local file
    need_node
    locked need_npm broker/console
    npm --prefix broker/console run --silent check
    # ESLint ignores files outside its folder.
    (cd broker/console && node_modules/.bin/eslint --max-warnings 0 --stdin --stdin-filename issuer.js) <e2e/console/issuer/issuer.js
    # The lock file has the package's checksum, so equal files are those that were published.
    for file in $(git ls-files 'broker/console/vendor/*.js'); do
        cmp "$file" "${file/vendor/node_modules}" || fail "run: npm --prefix broker/console run vendor"
    done
}

step_sign_in() {
    need_browser
    run_pytest e2e/console/test_{people,access,security}.py
}

step_console_flows() {
    need_browser
    need_packages jq jq
    locked install_node "$SDKS/node" "$SDKS_BUILT/node"
    run_pytest e2e/console
    # The step `clients` runs the SDKs against three brokers, and the other tests choose their own number.
    run_pytest e2e/console --brokers 3 -k 'not (snippets or cluster_loses or brokers_clock or on_call or test_people)'
}

# Chromium, axe-core, and what people sign in with: an issuer and oauth2-proxy.
need_browser() {
    need_programs
    need_packages "${CHROMIUM:-chromium}" chromium fonts-dejavu-core
    locked need_npm broker/console
    locked need_npm e2e/console/issuer
    need_conda oauth2-proxy=7.15
}
