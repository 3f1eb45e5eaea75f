# shellcheck shell=bash
# The manifests in examples/, and the tests for Go and JUnit there. `packages/test` runs the one for pytest.

# Objects of other API groups are only parsed.
step_examples() {
    local example
    need_programs
    for example in examples/*.yaml; do
        # These are no manifests; monitoring.sh and containers.sh check them.
        [[ $example == examples/@(prometheus|compose).yaml ]] || "$BROKER_PROGRAM" check "$example"
    done
}

step_fixtures() {
    local work="$SCRATCH/fixtures"
    need_programs
    # Maven writes beside the sources.
    cp --recursive examples/tests "$work"
    ln -sr "$BROKER_PROGRAM" "$work/cmq-broker"
    local -x PATH="$work:$PATH" CMQ_PUSH_LOOPBACK_ONLY=true
    mvn --quiet --batch-mode --file "$work/junit" test
    go -C examples/tests/go vet
    go -C examples/tests/go test -count=1
}
