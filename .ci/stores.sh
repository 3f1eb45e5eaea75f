# shellcheck shell=bash
# Backups against other people's programs: SeaweedFS as S3, Azurite as Azure Blob Storage, and age.

AZURITE_VERSION=3.38.0

step_stores() {
    need_programs
    need_conda seaweedfs=4.18 age=1.3.1
    cached "azurite-$AZURITE_VERSION" install_azurite
    PATH="$PATH:$CACHE/azurite-$AZURITE_VERSION/bin" run_pytest e2e/stores
}

install_azurite() {
    npm install --global --prefix "$1" --ignore-scripts --no-audit --no-fund --loglevel=error "azurite@$AZURITE_VERSION"
}
