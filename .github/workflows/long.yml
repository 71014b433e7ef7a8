name: Long tier
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      slices: ${{ steps.list.outputs.slices }}
    steps:
      - uses: actions/checkout@v4
      - id: list
        run: echo "slices=$(.ci/long --list | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"
  slice:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        slice: ${{ fromJSON(needs.list.outputs.slices) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: golang:1.27-bookworm
      options: --privileged --init # The tests mount file systems and create namespaces.
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # The releases are built from the history.
      - uses: ./.github/actions/prepare
        with:
          cache: ${{ matrix.slice }}
      - run: .ci/long "$SLICE"
        env:
          SLICE: ${{ matrix.slice }}
