# shellcheck shell=bash
# The promises of docs/upgrade.md, against earlier releases. broker/tests/releases opens what they stored.

step_surface() {
    build_tests
    need_broker
    need_venv
    .venv/bin/pip install --quiet "PyYAML==$PYYAML_VERSION"
    .venv/bin/python e2e/upgrade/surface.py . "$BROKER_PROGRAM" "$OPERATOR_PROGRAM" target/debug/cmq --check e2e/upgrade/surface-*.txt
}

step_upgrade() {
    local release
    need_broker
    need_ledger
    build_releases
    for release in "${RELEASES[@]}"; do
        .venv/bin/python e2e/upgrade/roll.py "target/releases/$release/cmq-broker" "$BROKER_PROGRAM"
    done
    .venv/bin/python e2e/upgrade/migrate.py "target/releases/$FORMAT_1_RELEASE/cmq-broker" "$BROKER_PROGRAM"
    test_cli e2e/cli/test_old_broker.py
}

# upgrade_on_cluster CLUSTER COMMIT: `helm upgrade` from that release under load, on a cluster that is up and empty.
upgrade_on_cluster() {
    local cluster="$1" old="target/releases/$2"
    need_ledger
    need_release "$2"
    use_cluster "$cluster"
    load_chart_images "$cluster" "$old/source/charts/cmq" "$old/cmq-broker" "$old/cmq-operator"
    load_chart_images "$cluster" charts/cmq "$BROKER_PROGRAM" "$OPERATOR_PROGRAM"
    .venv/bin/python e2e/upgrade/helm.py "$old/source/charts/cmq" charts/cmq "$cluster" exec
}

# load_chart_images CLUSTER CHART BROKER OPERATOR: loads the programs as the chart's default images.
load_chart_images() {
    local tag
    tag="$(sed -n 's/^appVersion: //p' "$2/Chart.yaml")"
    "$1" image "cmq-broker:$tag" "$3"
    "$1" image "cmq-operator:$tag" "$4"
}

need_ledger() {
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/clients/python/requirements.txt
}
