# shellcheck shell=bash
# The step `publishing` of verify: uploads the release twice to registries on loopback, and reads it back as a user would.

VERDACCIO_VERSION=6.10.4

step_publishing() {
    local version release="$SCRATCH/release"
    version="$(sed -n 's/^appVersion: //p' "${root:?}/charts/cmq/Chart.yaml")"
    cp --recursive "${dist:?}" "$release"
    add_architecture
    need_venv .venv
    .venv/bin/pip install "$TWINE" pypiserver==2.4.3
    images_and_chart_come_back
    wheel_comes_back
    npm_packages_come_back
    echo changed >>"$release/cmq-$version.tgz"
    if "$root/.ci/release/publish" "$release" chart 127.0.0.1:1 2>refusal; then fail "a changed file was published"; fi
    grep 'not those that were verified' refusal
}

# The build of another machine, in name only.
add_architecture() {
    local image container
    for image in cmq-{broker,operator,cli}; do
        container="$(buildah from --quiet scratch)"
        buildah config --arch riscv64 "$container"
        buildah commit --quiet --rm --format docker "$container" "docker-archive:$release/$image-$version-linux-riscv64.image.tar"
    done
    (cd "$release" && sha256sum -- *-riscv64.image.tar >>SHA256SUMS)
}

# publish KIND DESTINATION: twice, as after an interruption.
publish() {
    "$root/.ci/release/publish" "$release" "$@"
    "$root/.ci/release/publish" "$release" "$@"
}

free_port() {
    python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'
}

# serve URL COMMAND...: starts a registry, and waits until the URL responds.
serve() {
    "${@:2}" &>registry.log &
    curl -fs -o /dev/null --retry "$READY_WITHIN_S" --retry-delay 1 --retry-all-errors "$1" || fail "$2 does not serve: $(<registry.log)"
}

images_and_chart_come_back() {
    local address image container
    local -x SSL_CERT_FILE="$PWD/registry.crt" CURL_CA_BUNDLE="$PWD/registry.crt"
    address="127.0.0.1:$(free_port)"
    # Installing the package would start a registry that the whole network can reach.
    need_unpacked docker-registry docker-registry
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=registry -addext subjectAltName=IP:127.0.0.1 -keyout registry.key -out registry.crt 2>/dev/null
    cat >registry.yaml <<END
version: 0.1
storage: { filesystem: { rootdirectory: $PWD/registry } }
http: { addr: "$address", tls: { certificate: registry.crt, key: registry.key } }
END
    serve "https://$address/v2/" docker-registry serve registry.yaml

    publish images "$address/team"
    for image in cmq-{broker,operator,cli}; do
        [[ $(buildah manifest inspect "$address/team/$image:$version" | grep '"architecture"' | sort -u | wc -l) == 2 ]] ||
            fail "the index of $image lacks an architecture"
    done
    container="$(buildah from --quiet --pull-always "$address/team/cmq-broker:$version")"
    buildah run --isolation chroot "$container" -- /usr/local/bin/cmq-broker --version
    grep -q Healthcheck <<<"$(buildah inspect "$container")" || fail "the published image has no health check"
    buildah rm "$container" >/dev/null

    publish chart "$address/team"
    "${HELM:-helm}" template cmq "oci://$address/team/charts/cmq" --version "$version" --kube-version 1.31.0 | grep "image: .*cmq-operator:$version"
}

wheel_comes_back() {
    local port
    local -x PATH="$PWD/.venv/bin:$PATH" TWINE_USERNAME=made-up TWINE_PASSWORD=made-up
    port="$(free_port)"
    mkdir pypi
    serve "http://127.0.0.1:$port/" pypi-server run --interface 127.0.0.1 --port "$port" --authenticate . --passwords . --disable-fallback --overwrite pypi
    publish wheels "http://127.0.0.1:$port/"
    pip --isolated install --quiet --index-url "http://127.0.0.1:$port/simple" --target from-pypi "cmq-broker==$version"
    PYTHONPATH=from-pypi python -c 'import cmq_broker; cmq_broker.Broker().stop()'
}

npm_packages_come_back() {
    local address
    address="127.0.0.1:$(free_port)"
    npm install --prefix verdaccio --ignore-scripts --no-audit --no-fund --loglevel=error "verdaccio@$VERDACCIO_VERSION"
    # Without `uplinks`, it asks no other registry.
    cat >verdaccio/config.yaml <<'END'
storage: storage
max_body_size: 500mb
packages: { "**": { access: $all, publish: $all } }
END
    serve "http://$address/-/ping" verdaccio/node_modules/.bin/verdaccio --config verdaccio/config.yaml --listen "$address"
    local -x npm_config_userconfig="$PWD/npmrc" npm_config_cache="$PWD/npm-cache" npm_config_registry="http://$address/"
    echo "//$address/:_authToken=made-up" >npmrc
    publish npm "http://$address/"
    npm install --prefix from-npm --ignore-scripts --no-audit --no-fund "cmq-broker@$version"
    (cd from-npm && node --eval 'require("cmq-broker").start().then((broker) => broker.stop())')
}
