# shellcheck shell=bash
# KEDA's operator and metrics server, built from its Go module, scale examples/keda.yaml and examples/lambda.yaml on a real cluster.

KEDA_VERSION=2.21.0
KEDA_BUILT="$CACHE/keda-$KEDA_VERSION"

step_keda() {
    cached "keda-$KEDA_VERSION" build_keda
    with_cluster keda_on_cluster
}

# Without optimization and debug information, which only cost build time here.
build_keda() {
    fetch_keda "$KEDA_BUILT"
    CGO_ENABLED=0 GOTOOLCHAIN=auto GOGC=400 go -C "$KEDA_BUILT" build -buildvcs=false -trimpath \
        -gcflags=all='-N -l -dwarf=false' -ldflags='-s -w' -o bin/ ./cmd/operator ./cmd/adapter
}

# fetch_keda FOLDER: KEDA's source with no scaler but `prometheus`. Each of the others would compile the SDK of its service.
fetch_keda() {
    local module="github.com/kedacore/keda/v2@v$KEDA_VERSION" scalers="$1/pkg/scalers"
    GOTOOLCHAIN=auto go mod download "$module"
    cp -R --no-preserve=mode "$(go env GOMODCACHE)/$module" "$1"
    find "$scalers" -maxdepth 1 -name '*.go' ! -name scaler.go ! -name prometheus_scaler.go -delete
    rm "$scalers"/azure/azure_{data_explorer,eventhub,storage}*.go
    sed -i '/TRIGGERS-START/,/TRIGGERS-END/{/[pP]rometheus/!{/case "\|return scalers\./d}}' "$1/pkg/scaling/scalers_builder.go"
    # One of the deleted scalers declares this constant for all.
    echo 'const externalMetricType = "External"' >>"$scalers/scaler.go"
}

# The test, on a cluster that is up and empty.
keda_on_cluster() {
    load_chart_images charts/cmq "$BROKER_PROGRAM" "$OPERATOR_PROGRAM"
    "$CLUSTER" image cmq-cli:e2e target/debug/cmq
    "$CLUSTER" image keda-operator:e2e "$KEDA_BUILT/bin/operator"
    "$CLUSTER" image keda-metrics-apiserver:e2e "$KEDA_BUILT/bin/adapter"
    python e2e/clients/python/load_image.py cmq-e2e-client:e2e "$CLUSTER" image
    load_function_image "$CLUSTER" image
    helm install cmq charts/cmq --namespace cmq-system --create-namespace --wait --timeout 180s >/dev/null
    "$CLUSTER" exec python e2e/keda/scale.py "$KEDA_BUILT/config/minimal"
}

# load_function_image COMMAND...: Python with `cmq`, Lambda's runtime client and a handler. The command is that of load_image.py.
load_function_image() {
    local packages=(.venv/lib/python*/site-packages) files=(/usr/local/bin/cmq=target/debug/cmq /var/task/jobs.py=e2e/cli/handlers/jobs.py) file
    while read -r file; do
        files+=("/var/task/${file#"${packages[0]}"/}=$file")
    done < <(find "${packages[0]}"/{awslambdaric,simplejson,runtime_client.*} -name '*.py' -o -name '*.so')
    python e2e/clients/python/load_image.py resize:e2e bash -c "exec \"\$@\" ${files[*]@Q}" bash "$@"
}
