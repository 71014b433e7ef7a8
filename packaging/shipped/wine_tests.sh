#!/usr/bin/env bash
# Runs the Go tests in the folder tests under Wine. run.sh starts it in a copy of the machine.
set -euo pipefail
export HOME=/root

source wine.sh
start_wine
for program in tests/*.exe; do
	tests=.
	# The other tests of this package leave files, which Go cannot remove under Wine 8.
	[ "$program" != tests/files.test.exe ] || tests=TestAnAppendThatDoesNotFitLeavesNothing
	echo "$program"
	wine "$program" -test.timeout 1m -test.run $tests
done
