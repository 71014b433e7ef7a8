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
  systems:
    needs: settings
    uses: ./.github/workflows/systems.yml
  vulnerabilities:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
      - run: make vulncheck

  files:
    needs: [gate, long, systems, vulnerabilities]
    runs-on: ubuntu-24.04
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
      - name: Install NSIS, which builds the Windows installer
        run: sudo apt-get update -q && sudo apt-get install -q -y nsis
      - run: make release
      - uses: sigstore/cosign-installer@v4.1.2
      - name: Sign the checksums, which cover each archive and package
        run: cosign sign-blob --yes --bundle bin/release/SHA256SUMS.sigstore.json bin/release/SHA256SUMS
      - uses: actions/attest@v4
        with:
          subject-checksums: bin/release/SHA256SUMS
      - name: Upload the archives, the packages, and the files for Homebrew and winget to a draft
        run: >
          gh release create "$GITHUB_REF_NAME" --draft --title "Unio ${GITHUB_REF_NAME#v}"
          --notes "CHANGELOG.md lists the changes."
          bin/release/*.tar.gz bin/release/*.zip bin/packages/*
          bin/release/homebrew/unio.rb bin/release/winget/manifests/u/Unio/unio/*/*.yaml
          bin/release/SHA256SUMS bin/release/SHA256SUMS.sigstore.json
        env:
          GH_REPO: ${{ vars.RELEASE_REPOSITORY || github.repository }}
          GH_TOKEN: ${{ secrets.RELEASE_TOKEN || github.token }}

  image:
    needs: [settings, files]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v4
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ${{ needs.settings.outputs.host }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      - id: push
        uses: docker/build-push-action@v6
        with:
          context: .
          platforms: linux/amd64,linux/arm64
          build-args: VERSION=${{ needs.settings.outputs.version }}
          tags: |
            ${{ env.REGISTRY }}/unio:${{ needs.settings.outputs.version }}
            ${{ needs.settings.outputs.highest == github.ref_name && format('{0}/unio:latest', env.REGISTRY) || '' }}
          push: true
      - uses: ./.github/actions/sign-image
        with:
          name: ${{ env.REGISTRY }}/unio
          digest: ${{ steps.push.outputs.digest }}

  # Home Assistant names an app's image by its processor. The app's Dockerfile does not cross-compile.
  app:
    needs: [settings, files]
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: aarch64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    permissions:
      contents: read
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@v4
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ${{ needs.settings.outputs.host }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      - id: push
        uses: docker/build-push-action@v6
        with:
          context: deploy/home-assistant
          build-args: UNIO_VERSION=${{ github.ref_name }}
          labels: |
            io.hass.type=addon
            io.hass.arch=${{ matrix.arch }}
            io.hass.version=${{ needs.settings.outputs.version }}
          tags: ${{ env.REGISTRY }}/${{ matrix.arch }}-unio-app:${{ needs.settings.outputs.version }}
          push: true
      - uses: ./.github/actions/sign-image
        with:
          name: ${{ env.REGISTRY }}/${{ matrix.arch }}-unio-app
          digest: ${{ steps.push.outputs.digest }}

  chart:
    needs: [settings, image]
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      id-token: write
      attestations: write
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
      - uses: docker/login-action@v3 # The signatures are pushed with this login.
        with:
          registry: ${{ needs.settings.outputs.host }}
          username: ${{ secrets.REGISTRY_USER }}
          password: ${{ secrets.REGISTRY_PASSWORD }}
      - id: push
        name: Publish the chart, with the image of this release as its default
        shell: bash
        run: |
          sed -i -e "s|^  repository: .*|  repository: $REGISTRY/unio|" \
            -e "s|^  tag: .*|  tag: $VERSION|" deploy/helm/unio/values.yaml
          helm package deploy/helm/unio --version "$VERSION" --app-version "$VERSION"
          helm push "unio-chart-$VERSION.tgz" "oci://$REGISTRY" 2>&1 | tee pushed.txt
          digest=$(grep -o -m 1 'sha256:[0-9a-f]*' pushed.txt)
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
      - uses: ./.github/actions/sign-image
        with:
          name: ${{ env.REGISTRY }}/unio-chart
          digest: ${{ steps.push.outputs.digest }}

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
