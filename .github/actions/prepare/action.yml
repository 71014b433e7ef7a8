name: Prepare
description: Prepares a job that runs .ci/run or .ci/long in a Debian container.
inputs:
  cache:
    description: The name of the job's Go caches.
    required: true
runs:
  using: composite
  steps:
    - name: Trust the checkout, which another user owns
      run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    - uses: actions/cache@v4
      with:
        path: |
          /go/pkg/mod
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/unio
        key: go-${{ inputs.cache }}-${{ hashFiles('**/go.sum') }}-${{ github.sha }}
        restore-keys: go-${{ inputs.cache }}-${{ hashFiles('**/go.sum') }}-
