# Runs Unio on Windows and macOS themselves. The gate and the long tier run only on Linux.
name: Other systems
on:
  push:
    branches: [main]
  pull_request:
  workflow_call:
permissions:
  contents: read
env:
  CGO_ENABLED: "0"
jobs:
  system:
    strategy:
      fail-fast: false
      matrix:
        # Many tests of the other packages need Linux.
        include:
          - runner: windows-2025
            packages: ./mqtt/... ./mqttscript/... ./topic/... ./store/wire ./internal/lib/errno ./internal/lib/namedpipe ./internal/lib/terminal
          - runner: macos-15
            packages: ./mqtt/... ./mqttscript/... ./topic/... ./store/... ./broker/... ./config/...
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    defaults:
      run:
        shell: bash
    steps:
      - name: Keep the line endings, which the golden files depend on
        run: git config --global core.autocrlf false
      - uses: actions/checkout@v4
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27"
          check-latest: true
      - name: Build
        run: |
          go build -o bin/ ./cmd/unio
          echo "$GITHUB_WORKSPACE/bin" >>"$GITHUB_PATH"

      - name: A retained message survives a kill of the broker
        timeout-minutes: 3
        working-directory: ${{ runner.temp }}
        run: |
          echo 'persistence true' >smoke.conf
          start() {
            unio -c smoke.conf &
            broker=$!
            until unio health -c smoke.conf; do kill -0 "$broker"; sleep 1; done
          }
          stop() { kill -9 "$broker"; wait "$broker" || true; }
          start
          unio status
          unio pub -t smoke -m kept -q 1 -r
          stop
          start
          unio sub -t smoke -C 1 -W 10 | grep kept
          stop

      - name: The Windows service starts, answers, survives a kill and stops
        if: runner.os == 'Windows'
        timeout-minutes: 3
        shell: pwsh
        run: |
          $PSNativeCommandUseErrorActionPreference = $true
          New-Item -ItemType Directory C:\unio
          Set-Content C:\unio\unio.conf 'log_dest file C:\unio\unio.log'
          unio service install -c C:\unio\unio.conf
          net start unio
          unio status
          unio pub -t smoke -m served -q 1
          taskkill /f /im unio.exe
          while (-not (Get-NetTCPConnection -State Listen | Where-Object LocalPort -eq 9883)) { Start-Sleep 1 }
          Start-Sleep 5
          unio status
          net stop unio
          unio service uninstall

      - run: go test ${{ matrix.packages }}
