# shellcheck shell=bash
# Builds the Dockerfile with buildah, and runs the image with podman. Neither needs a daemon. The two base images are stand-ins made of this
# machine's files, so no registry is needed either.

step_containers() {
    need_programs
    need_containers
    if [[ $BROKER_PROGRAM == "$RELEASE_BROKER" ]]; then
        build_from_source cmq-broker:0.6.0
    else
        echo "--- BROKER_PROGRAM takes the place of the Dockerfile's cargo build"
        .ci/release/image broker "$BROKER_PROGRAM" cmq-broker:0.6.0
    fi
    # Published ports, firewall rules, mounts and processes end with these namespaces.
    unshare --net --pid --fork --kill-child --mount-proc bash -c \
        'ip link set lo up && mount -t tmpfs run /run && pytest --quiet e2e/containers; exit'
}

# Installs the tools, gives them a store of their own, and sets BASE_IMAGE.
need_containers() {
    local store="$SCRATCH/containers"
    ((EUID == 0)) || fail "this step needs root"
    export CONTAINERS_STORAGE_CONF="$store/storage.conf" CONTAINERS_CONF="$store/containers.conf" BASE_IMAGE=localhost/stand-in-base
    hash buildah podman runc iptables ip 2>/dev/null ||
        install_packages buildah podman runc iptables iproute2 containernetworking-plugins
    mkdir "$store"
    cat >"$CONTAINERS_STORAGE_CONF" <<END
[storage]
driver = "vfs"
graphroot = "$store/graph"
runroot = "$store/run"
END
    cat >"$CONTAINERS_CONF" <<END
[containers]
default_ulimits = ["nofile=20000:20000", "nproc=4096:4096"]
log_driver = "k8s-file"
env = ["CMQ_PUSH_LOOPBACK_ONLY=true"]
[network]
network_config_dir = "$store/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
tmp_dir = "$store/tmp"
pull_policy = "never"
END
    make_base_image
}

# Like distroless: the C library, a user with a home as the working directory, and no shell. This machine's CA certificates stay out.
make_base_image() {
    local tree="$SCRATCH/base" libraries
    mapfile -t libraries < <(ldd /bin/sh | grep -o '/[^ ]*')
    install -d "$tree/etc" "$tree/home"
    install -d -m 1777 "$tree/tmp"
    install -d -m 700 -o 65532 -g 65532 "$tree/home/nonroot"
    cp --parents --dereference "${libraries[@]}" "$(dirname "${libraries[0]}")"/{libm.so.6,libgcc_s.so.1} "$tree"
    echo 'nonroot:x:65532:65532:nonroot:/home/nonroot:/sbin/nologin' >"$tree/etc/passwd"
    import_image "$tree" "$BASE_IMAGE" 'USER 65532' 'WORKDIR /home/nonroot' 'ENV PATH=/usr/local/bin'
}

# build_from_source TAG: runs the whole Dockerfile, with this machine's toolchain mounted into an empty image. CARGO and RUSTC select it.
# Cargo gets a copy of the release build, so it compiles little and cannot invalidate the original.
build_from_source() {
    local tree="$SCRATCH/rust" cache="$SCRATCH/cargo" home="${CARGO_HOME:-$HOME/.cargo}" sysroot cargo path profile mounts=()
    sysroot="$("${RUSTC:-rustc}" --print sysroot)"
    cargo="${CARGO:-$sysroot/bin/cargo}"
    mapfile -t profile < <(env | sed -n 's/^CARGO_PROFILE_/ENV &/p')
    mkdir -p "$tree/tmp" "$cache"
    ln -s usr/bin usr/lib usr/lib64 "$tree"
    import_image "$tree" localhost/stand-in-rust "${profile[@]}" "ENV PATH=/toolchain:/usr/bin" "ENV RUSTC=$sysroot/bin/rustc" \
        "ENV CARGO_HOME=$home" "ENV CARGO_BUILD_BUILD_DIR=$PWD/target" "ENV CARGO_NET_OFFLINE=true"
    # Cargo records the embedded CRDs by an absolute path through broker/manifests, and would build the broker again without both folders.
    for path in /usr/{bin,include,lib,lib64,libexec} /etc/alternatives "$home" "$sysroot" "$PWD"/{broker,crds}/manifests; do
        [[ ! -d $path ]] || mounts+=(--volume "$path:$path:ro")
    done
    cp --archive --reflink=auto target/release "$cache"
    TMPDIR="$SCRATCH" buildah build --pull-never --network none --format docker --target broker --tag "$1" \
        --build-arg RUST_IMAGE=localhost/stand-in-rust --build-arg "BASE_IMAGE=$BASE_IMAGE" \
        "${mounts[@]}" --volume "$cargo:/toolchain/cargo:ro" --volume "$cache:$PWD/target" .
    rm -r "$cache"
}

# import_image DIRECTORY NAME INSTRUCTION...
import_image() {
    local instructions=("${@:3}")
    tar --create --directory "$1" . | podman import --quiet "${instructions[@]/#/--change=}" - "$2"
}
