# shellcheck shell=bash
# Backups against other people's programs: SeaweedFS as S3, Azurite as Azure Blob Storage, and age.

STORE_PACKAGES=(seaweedfs=4.18 age=1.3.1)
AZURITE_VERSION=3.38.0

step_stores() {
    local tools=$PWD/target/tools/stores wanted="${STORE_PACKAGES[*]} azurite=$AZURITE_VERSION"
    if ! grep -qsxF "$wanted" "$tools/installed"; then
        if ! command -v micromamba >/dev/null; then
            skip "SeaweedFS, Azurite and age, for there is no micromamba"
            return
        fi
        need_node
        rm -rf "$tools"
        micromamba create --quiet --yes --prefix "$tools" --channel conda-forge "${STORE_PACKAGES[@]}"
        npm install --global --prefix "$tools" --ignore-scripts --no-audit --no-fund --loglevel=error "azurite@$AZURITE_VERSION"
        echo "$wanted" >"$tools/installed"
    fi
    need_broker
    need_venv
    .venv/bin/pip install --quiet --requirement e2e/stores/requirements.txt
    PATH=$tools/bin:$PATH BROKER_PROGRAM=$BROKER_PROGRAM .venv/bin/python -B -m pytest --quiet -p no:cacheprovider e2e/stores
}
