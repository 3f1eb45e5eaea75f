# shellcheck shell=bash
# `cmq work`, with Amazon's runtime clients for Python, Node.js, Go, Java and Rust.

HANDLERS=e2e/cli/handlers
HANDLERS_BUILT="$PWD/target/handlers"

step_work() {
    need_packages pkill procps
    mkdir -p "$HANDLERS_BUILT"
    # Each of these lints and builds a handler, and exports its command for test_work_runtimes.py.
    build_rust_handler
    build_go_handler
    build_java_handler
    build_node_handler
    test_cli e2e/cli/test_work*.py
}

build_rust_handler() {
    local package=(--manifest-path "$HANDLERS/rust/Cargo.toml")
    cargo fmt --check "${package[@]}"
    # Clippy as the wrapper lints during the build, so the dependencies are compiled once.
    RUSTC_WORKSPACE_WRAPPER=clippy-driver CLIPPY_ARGS=-Dwarnings cargo build --locked --quiet "${package[@]}" --target-dir "$HANDLERS_BUILT/rust"
    export RUST_HANDLER="$HANDLERS_BUILT/rust/debug/handler"
}

build_go_handler() {
    ! gofmt -d "$HANDLERS/go" 2>&1 | grep '' || fail "run: gofmt -w $HANDLERS/go"
    export GO_HANDLER="$HANDLERS_BUILT/go"
    go -C "$HANDLERS/go" build -buildvcs=false -o "$GO_HANDLER" .
}

build_java_handler() {
    local built="$HANDLERS_BUILT/java"
    locked install_java "$HANDLERS/java" "$built"
    javac --release 25 -Xlint -Werror -cp "$built/*" -d "$built" "$HANDLERS/java/Jobs.java"
    export JAVA_HANDLER="java -cp '$built:$built/*' com.amazonaws.services.lambda.runtime.api.client.AWSLambda Jobs::handle"
}

# The client's install script would compile curl for minutes, so its addon is built with conda-forge's Node.js headers and libcurl.
build_node_handler() {
    local built="$HANDLERS_BUILT/node"
    local client="$built/node_modules/aws-lambda-ric"
    need_conda "nodejs=$NODE_VERSION" libcurl
    locked install_node "$HANDLERS/node" "$built"
    if [[ ! -f $client/rapid-client.node ]]; then
        need_packages c++ g++
        tar --extract --warning=no-unknown-keyword --file "$client/deps/aws-lambda-cpp.tar.xz" --directory "$client/deps"
        sed 's/@[A-Za-z_-]*@/0/g' "$client/deps/src/version.cpp.in" >"$client/deps/src/version.cpp"
        c++ -std=c++20 -shared -fPIC -w -DAWS_LAMBDA_LOG=0 -o "$client/rapid-client.node" \
            -I "$client/deps/include" -I "$built/node_modules/node-addon-api" -I "$CONDA/include/node" -I "$CONDA/include" \
            "$client/src/native/rapid-client.cc" "$client"/deps/src/{logging,runtime,version}.cpp -L "$CONDA/lib" -Wl,-rpath,"$CONDA/lib" -lcurl
    fi
    export NODE_HANDLER="env 'LAMBDA_TASK_ROOT=$built' '$CONDA/bin/node' '$client/index.mjs' jobs.handler"
}
