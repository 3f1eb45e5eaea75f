# Uploads the files of a draft that a person has released. CONTRIBUTING.md#publish says how to switch each upload on.
name: Publish

on:
  release:
    types: [published]

permissions:
  contents: read

env:
  GH_TOKEN: ${{ github.token }}

jobs:
  registry:
    if: vars.PUBLISH_IMAGES == 'true' || vars.PUBLISH_CHART == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      packages: write
    env:
      REGISTRY: ${{ vars.REGISTRY }}
    steps:
      - uses: actions/checkout@v5
      - uses: azure/setup-helm@v4
        with:
          version: v4.3.0
      - run: gh release download "$GITHUB_REF_NAME" --dir dist
      - name: Check that the chart was built for this registry
        run: grep -F "${REGISTRY:?set the variable REGISTRY}" dist/install.yaml
      - name: Log in
        env:
          LOGIN: ${{ secrets.REGISTRY_USER || github.actor }}
          # GitHub's token goes to no other registry than GitHub's.
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD || startsWith(vars.REGISTRY, 'ghcr.io/') && github.token || '' }}
        run: |
          : "${PASSWORD:?set the secrets REGISTRY_USER and REGISTRY_PASSWORD}"
          buildah login --username "$LOGIN" --password-stdin "${REGISTRY%%/*}" <<<"$PASSWORD"
          helm registry login --username "$LOGIN" --password-stdin "${REGISTRY%%/*}" <<<"$PASSWORD"
      - if: vars.PUBLISH_IMAGES == 'true'
        run: .ci/release/publish dist images "$REGISTRY"
      - if: vars.PUBLISH_CHART == 'true'
        run: .ci/release/publish dist chart "$REGISTRY"

  wheels:
    if: vars.PUBLISH_WHEELS == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    # twine and npm exchange this token for one of their registry: trusted publishing.
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v5
      - run: pipx install twine==7.0.0
      - run: gh release download "$GITHUB_REF_NAME" --dir dist
      - run: .ci/release/publish dist wheels https://upload.pypi.org/legacy/

  npm:
    if: vars.PUBLISH_NPM == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    environment: release
    permissions:
      contents: read
      id-token: write
    steps:
      - uses: actions/checkout@v5
      # Trusted publishing needs npm 11.5.1 or later.
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: gh release download "$GITHUB_REF_NAME" --dir dist
      - run: .ci/release/publish dist npm https://registry.npmjs.org/
