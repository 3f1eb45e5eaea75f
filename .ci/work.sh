# shellcheck shell=bash
# `cmq work`, with Amazon's runtime clients for Python, Node.js, Go, Java and Rust.

HANDLERS=e2e/cli/handlers
HANDLERS_BUILT="$PWD/target/handlers"

step_work() {
    need_venv
    .venv/bin/pip install --quiet --requirement "$HANDLERS/requirements.txt"
    command -v pkill >/dev/null || install_packages procps
    build_handlers
    test_cli e2e/cli/test_work*.py
}

# Lints and builds each handler, and exports its command for test_work_runtimes.py.
build_handlers() {
    mkdir -p "$HANDLERS_BUILT"
    build_rust_handler
    if command -v go >/dev/null; then build_go_handler; else leave_out "the handler for Go, for there is no go"; fi
    if command -v mvn >/dev/null; then build_java_handler; else leave_out "the handler for Java, for there is no mvn"; fi
    if command -v micromamba >/dev/null; then build_node_handler; else leave_out "the handler for Node.js, for there is no micromamba"; fi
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
    install_java "$HANDLERS/java" "$built"
    javac --release 25 -Xlint -Werror -cp "$built/*" -d "$built" "$HANDLERS/java/Jobs.java"
    export JAVA_HANDLER="java -cp '$built:$built/*' com.amazonaws.services.lambda.runtime.api.client.AWSLambda Jobs::handle"
}

# The client's install script would compile curl for minutes, so its addon is built with conda-forge's Node.js headers and libcurl.
build_node_handler() {
    local built="$HANDLERS_BUILT/node" prefix="$HANDLERS_BUILT/node-$NODE_VERSION"
    local client="$built/node_modules/aws-lambda-ric"
    [[ -x $prefix/bin/node ]] || micromamba create --yes --quiet --prefix "$prefix" --channel conda-forge "nodejs=$NODE_VERSION" libcurl
    PATH="$prefix/bin:$PATH" npm_config_ignore_scripts=true install_node "$HANDLERS/node" "$built"
    if [[ ! -f $client/rapid-client.node ]]; then
        command -v c++ >/dev/null || install_packages g++
        tar --extract --warning=no-unknown-keyword --file "$client/deps/aws-lambda-cpp.tar.xz" --directory "$client/deps"
        sed 's/@[A-Za-z_-]*@/0/g' "$client/deps/src/version.cpp.in" >"$client/deps/src/version.cpp"
        c++ -std=c++20 -shared -fPIC -w -DAWS_LAMBDA_LOG=0 -o "$client/rapid-client.node" \
            -I "$client/deps/include" -I "$built/node_modules/node-addon-api" -I "$prefix/include/node" -I "$prefix/include" \
            "$client/src/native/rapid-client.cc" "$client"/deps/src/{logging,runtime,version}.cpp -L "$prefix/lib" -Wl,-rpath,"$prefix/lib" -lcurl
    fi
    export NODE_HANDLER="env 'LAMBDA_TASK_ROOT=$built' '$prefix/bin/node' '$client/index.mjs' jobs.handler"
}
