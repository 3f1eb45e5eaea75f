# shellcheck shell=bash
# Installs what the steps need. pyproject.toml lists the Python packages, and each step names its other programs.

UV_VERSION=0.14.1
NODE_VERSION=26

# Also puts the programs of .venv on PATH.
need_basics() {
    hash cargo cc python3 || fail "please install Rust, a C compiler and Python $(<.python-version)"
    locked need_rust_components
    need_packages curl curl
    need_packages openssl openssl
    command -v uv >/dev/null || cached "uv-$UV_VERSION" install_uv
    PATH="$PWD/.venv/bin:$CACHE/uv-$UV_VERSION/bin:$PATH:/usr/sbin"
    uv sync --locked --quiet
}

need_rust_components() {
    { cargo fmt --version && cargo clippy --version; } &>/dev/null || rustup component add rustfmt clippy
}

install_uv() {
    python3 -m pip install --quiet --root-user-action ignore --target "$1" "uv==$UV_VERSION"
}

# cached NAME FUNCTION ARGUMENTS...: has `FUNCTION FOLDER ARGUMENTS...` fill the folder $CACHE/NAME, unless that was done before.
cached() {
    local folder="$CACHE/$1"
    (
        flock 9
        [[ ! -e $folder/.complete ]] || exit 0
        rm -rf "$folder"
        "$2" "$folder" "${@:3}"
        touch "$folder/.complete"
    ) 9>"$folder.lock"
}

# need_packages PROGRAM PACKAGE...: installs Debian's packages if the program is missing.
need_packages() {
    command -v "$1" >/dev/null || install_packages "${@:2}"
}

install_packages() {
    local as_root=(flock "$CACHE/apt.lock")
    ((EUID == 0)) || as_root+=(sudo --non-interactive)
    { "${as_root[@]}" apt-get update -q &&
        "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "$@"; } || fail "please install: $*"
}

# need_unpacked PROGRAM PACKAGE: the same for a package whose installation would start a server.
need_unpacked() {
    ! command -v "$1" >/dev/null || return 0
    cached "$2" unpack_package "$2"
    PATH="$PATH:$CACHE/$2/usr/bin"
}

# unpack_package FOLDER PACKAGE
unpack_package() {
    # Without packages, this only updates apt's lists.
    (cd "$SCRATCH" && { flock "$CACHE/apt.lock" apt-get download -q "$2" || { install_packages && apt-get download -q "$2"; }; })
    dpkg-deb --extract "$SCRATCH/$2"_*.deb "$1"
}

# need_conda PACKAGE=VERSION...: installs them from conda-forge into the folder CONDA, and appends its programs to PATH.
need_conda() {
    local name="${*//=/-}"
    CONDA="$CACHE/${name// /+}"
    cached "${CONDA##*/}" install_conda "$@"
    PATH="$PATH:$CONDA/bin"
}

install_conda() {
    hash micromamba || fail "please install micromamba, which installs ${*:2}"
    flock "$CACHE/conda.lock" micromamba create --quiet --yes --channel conda-forge --prefix "$@"
}

need_kubectl() {
    need_conda kubernetes-client=1.34.3
}

need_node() {
    node -e "process.exit(parseInt(process.versions.node) < $NODE_VERSION ? 1 : 0)" || fail "please install Node.js $NODE_VERSION"
}

# need_npm DIR: installs the packages of its lock file, unless they are up to date.
need_npm() {
    ! cmp -s "$1"/{package-lock.json,node_modules/.installed} || return 0
    npm --prefix "$1" ci --ignore-scripts --no-audit --no-fund --loglevel=error
    cp "$1"/{package-lock.json,node_modules/.installed}
}

# need_group GROUP DIR: an environment with only that group of pyproject.toml.
need_group() {
    UV_PROJECT_ENVIRONMENT=$2 uv sync --locked --quiet --only-group "$1"
}

# need_venv DIR: an environment for pip, unless a working one of the same Python is there. The packages are tested without uv, as users
# install them.
need_venv() {
    [[ $("$1/bin/pip" --version 2>/dev/null) == *"(python $(python3 -c 'import sys; print(*sys.version_info[:2], sep=".")'))" ]] ||
        python3 -m venv --clear "$1"
}

# run_pytest ARGUMENTS...: a skipped test makes the step a skipped one.
run_pytest() {
    pytest --quiet -rfEs --durations 10 --junit-xml "$SCRATCH/pytest.xml" "$@"
    ! grep -q '<skipped' "$SCRATCH/pytest.xml" || skip "tests that its log names"
}
