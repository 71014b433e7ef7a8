#!/usr/bin/env bash
# Runs the tests that exist only with the build tag e2e: tools/e2e.sh [FLAGS OF GO TEST]
#
# `go test -tags e2e ./...` would also repeat the quick tests. `make compat` runs internal/e2e/compat,
# and `make fullsize` runs internal/e2e/weekend.
set -euo pipefail
cd "$(dirname "$0")/.."

# test_files lists the files with tests, for the flags in its arguments.
test_files() {
	go list "$@" -f '{{range .TestGoFiles}}{{$.Dir}}/{{println .}}{{end}}
{{- range .XTestGoFiles}}{{$.Dir}}/{{println .}}{{end}}' ./... | sort
}

mapfile -t files < <(comm -13 <(test_files) <(test_files -tags e2e) | grep -vE '/internal/e2e/(compat|weekend)/')
mapfile -t folders < <(dirname "${files[@]}" | sort -u)
tests=$(grep -hoP '^func \K(Test|Fuzz|Example)\w*' "${files[@]}" | sort -u | paste -sd'|')
go test -count=1 -vet=off -tags e2e -timeout 30m -run "^($tests)\$" "$@" "${folders[@]}"
