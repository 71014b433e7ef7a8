#!/usr/bin/env bash
# Builds a release, and plays the journey of journey.sh with each of its files that can run here,
# each in a new copy of this machine. Then it runs the Go tests that differ on 32 bits and on
# Windows. It must run as root.
#
#   packaging/shipped/run.sh           does all of this
#   packaging/shipped/run.sh FILE...   plays only the journeys of these files, and builds nothing
set -euo pipefail
cd "$(dirname "$0")/../.."

tests_on_32_bits=(. ./broker/... ./mqtt ./topic ./config ./store/... ./internal/access/acl
	./internal/access/auth ./internal/admin/api ./internal/cli/bench ./internal/cluster/routing
	./internal/flow ./internal/flow/lang/... ./internal/migrate/mosquittodb ./internal/stream
	./internal/transport/websocket)
tests_on_windows=(./internal/flow/lang/function ./internal/lib/errno ./internal/lib/files
	./internal/lib/namedpipe ./internal/lib/terminal)

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
failed=()

# in_machine NAME COMMAND FILE... runs a command of this folder in a copy of this machine, beside
# copies of the files.
in_machine() {
	local began=$SECONDS folder=$work/machine
	mkdir "$folder"
	cp -r packaging/shipped/* "${@:3}" "$folder"
	if packaging/machine.sh "$folder" "/test/$2" 2>"$work/output"; then
		echo "ok: $1, in $((SECONDS - began)) s"
	else
		cat "$work/output"
		failed+=("$1")
	fi
	rm -rf "$folder"
}

play() {
	local name
	name=$(basename "$1")
	case $name in
	*_darwin_* | *_freebsd_* | *_windows_arm64.zip) echo "only compiled: $name" ;;
	*) in_machine "$name" "journey.sh $name" "$1" testdata ;;
	esac
}

test_on_32_bits() {
	GOARCH=386 go test -vet=off "${tests_on_32_bits[@]}" || failed+=("the Go tests on 32 bits")
}

test_on_windows() {
	GOOS=windows go test -trimpath -vet=off -c -o "$work/tests/" "${tests_on_windows[@]}"
	in_machine "the Go tests on Windows" wine_tests.sh "$work/tests"
}

if [ $# -gt 0 ]; then
	for file; do play "$file"; done
else
	VERSION=0.0.2 make release
	for file in bin/packages/* bin/release/*.tar.gz bin/release/*.zip; do play "$file"; done
	test_on_32_bits
	test_on_windows
fi
for name in "${failed[@]}"; do echo "FAILED: $name"; done
[ ${#failed[@]} -eq 0 ]
