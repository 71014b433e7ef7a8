#!/usr/bin/env bash
# Starts bin/unio and runs the .mqtt scripts against it over a socket (see `make conformance`).
# Scripts that restart or reconfigure the broker, or that wait for hours, are skipped here. They run
# in memory, in go test ./broker.
set -euo pipefail
cd "$(dirname "$0")/.."

log=$(mktemp)
exec 3< <(exec bin/unio -p 0 2>"$log")
pid=$!
trap 'kill "$pid" 2>/dev/null || true; wait "$pid" || true; rm -f "$log"' EXIT

if ! read -r port <&3; then
	cat "$log" >&2
	exit 1
fi
bin/unio test --broker "127.0.0.1:$port" --offers default-limits,no-subscribers-code,broker-aliases testdata/v3 testdata/v5
