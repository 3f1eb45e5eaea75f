# Alert rules, dashboards and the example's configuration are what Prometheus takes. broker/tests/metrics.rs has the names of metrics.

# The expressions of a dashboard as recording rules, which promtool can check.
expressions_as_rules() {
    python3 - "$1" <<'END'
import json, sys

def expressions(value):
    if isinstance(value, dict):
        for key, inner in value.items():
            if key == "expr":
                yield inner.replace("$__rate_interval", "5m")
            yield from expressions(inner)
    elif isinstance(value, list):
        for inner in value:
            yield from expressions(inner)

rules = [{"record": f"expression:{at}", "expr": text} for at, text in enumerate(expressions(json.load(open(sys.argv[1]))))]
print(json.dumps({"groups": [{"name": "dashboard", "rules": rules}]}))
END
}

step_monitoring() {
    local dashboard
    need_unpacked promtool prometheus
    promtool check rules charts/cmq/files/rules/{broker,usage}.yaml
    promtool test rules charts/cmq/files/rules/*_test.yaml
    # Debian builds promtool without Kubernetes, so it cannot read these three lines.
    sed '/kubernetes_sd_configs:/,/selectors:/d' examples/prometheus.yaml >"$SCRATCH/prometheus.yaml"
    promtool check config "$SCRATCH/prometheus.yaml"
    for dashboard in charts/cmq/files/dashboards/*.json; do
        expressions_as_rules "$dashboard" >"$SCRATCH/expressions.yaml"
        promtool check rules "$SCRATCH/expressions.yaml"
    done
}
