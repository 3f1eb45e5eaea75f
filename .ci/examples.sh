# shellcheck shell=bash
# Validates each manifest in examples/. Objects of other API groups are only parsed.

step_examples() {
    local example
    need_broker
    for example in examples/*.yaml; do
        # These are no manifests; monitoring.sh and containers.sh check them.
        [[ $example == examples/@(prometheus|compose).yaml ]] || "$BROKER_PROGRAM" check "$example"
    done
}
