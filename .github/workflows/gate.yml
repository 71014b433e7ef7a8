name: Gate
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  gate:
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
          cache: gate
      - run: .ci/run
