# Publishes a release at a tag such as v0.4.0. CONTRIBUTING.md describes the variables and secrets.
name: Release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"]
permissions:
  contents: read
env:
  REGISTRY: ${{ vars.RELEASE_REGISTRY }}
jobs:
  settings:
    runs-on: ubuntu-24.04
    outputs:
      version: ${{ steps.settings.outputs.version }}
      host: ${{ steps.settings.outputs.host }}
      highest: ${{ steps.settings.outputs.highest }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - id: settings
        run: |
          : "${REGISTRY:?set the variable RELEASE_REGISTRY of the repository to HOST/NAMESPACE}"
          highest=$(git tag --list 'v*' | grep -E '^v[0-9.]+$' | sort -V | tail -n 1)
          {
            echo "version=${GITHUB_REF_NAME#v}"
            echo "host=${REGISTRY%%/*}"
            echo "highest=$highest"
          } >>"$GITHUB_OUTPUT"
  gate:
    needs: settings
    uses: ./.github/workflows/gate.yml
  long:
    needs: settings
    uses: ./.github/workflows/long.yml

  files:
    needs: [gate, long]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26"
          check-latest: true
      - run: make release
      - name: Upload the archives and packages to a draft
        run: >
          gh release create "$GITHUB_REF_NAME" --draft --title "Unio ${GITHUB_REF_NAME#v}"
          --notes "CHANGELOG.md lists the changes."
          bin/release/*.tar.gz bin/release/*.zip bin/release/SHA256SUMS bin/packages/*
        env:
          GH_REPO: ${{ vars.RELEASE_REPOSITORY || github.repository }}
          GH_TOKEN: ${{ secrets.RELEASE_TOKEN || github.token }}

  image:
    needs: [settings, files]
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ${{ needs.settings.outputs.host }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      - uses: docker/build-push-action@v6
        with:
          context: .
          platforms: linux/amd64,linux/arm64
          build-args: VERSION=${{ needs.settings.outputs.version }}
          tags: |
            ${{ env.REGISTRY }}/unio:${{ needs.settings.outputs.version }}
            ${{ needs.settings.outputs.highest == github.ref_name && format('{0}/unio:latest', env.REGISTRY) || '' }}
          push: true

  # Home Assistant names an app's image by its processor. The app's Dockerfile does not cross-compile.
  app:
    needs: [settings, files]
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: aarch64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    steps:
      - uses: actions/checkout@v4
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ${{ needs.settings.outputs.host }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      - uses: docker/build-push-action@v6
        with:
          context: deploy/home-assistant
          build-args: UNIO_VERSION=${{ github.ref_name }}
          labels: |
            io.hass.type=addon
            io.hass.arch=${{ matrix.arch }}
            io.hass.version=${{ needs.settings.outputs.version }}
          tags: ${{ env.REGISTRY }}/${{ matrix.arch }}-unio-app:${{ needs.settings.outputs.version }}
          push: true

  chart:
    needs: [settings, image]
    runs-on: ubuntu-24.04
    env:
      VERSION: ${{ needs.settings.outputs.version }}
      HOST: ${{ needs.settings.outputs.host }}
    steps:
      - uses: actions/checkout@v4
      - uses: azure/setup-helm@v4
      - run: helm registry login "$HOST" --username "$NAME" --password-stdin <<<"$PASSWORD"
        env:
          NAME: ${{ secrets.REGISTRY_USER }}
          PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
      - name: Publish the chart, with the image of this release as its default
        run: |
          sed -i -e "s|^  repository: .*|  repository: $REGISTRY/unio|" \
            -e "s|^  tag: .*|  tag: $VERSION|" deploy/helm/unio/values.yaml
          helm package deploy/helm/unio --version "$VERSION" --app-version "$VERSION"
          helm push "unio-$VERSION.tgz" "oci://$REGISTRY/charts"

  publish:
    needs: [settings, app, chart]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - run: gh release edit "$GITHUB_REF_NAME" --draft=false --latest="$LATEST"
        env:
          LATEST: ${{ needs.settings.outputs.highest == github.ref_name }}
          GH_REPO: ${{ vars.RELEASE_REPOSITORY || github.repository }}
          GH_TOKEN: ${{ secrets.RELEASE_TOKEN || github.token }}
