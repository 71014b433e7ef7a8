#!/usr/bin/env bash
# Runs the Go tests in the folder tests under Wine. run.sh starts it in a copy of the machine.
set -euo pipefail
export HOME=/root

source wine.sh
start_wine
for program in tests/*.exe; do
	echo "$program"
	wine "$program" -test.timeout 5m
done
