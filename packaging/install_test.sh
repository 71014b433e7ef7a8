#!/usr/bin/env bash
# Tests the deb as a user has it: installed by apt, started by systemd, upgraded, removed.
#
#   packaging/install_test.sh OLD.deb NEW.deb
#
# It does so in a copy of this machine, see machine.sh, and must run as root.
set -euo pipefail
cd "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cp "$1" "$work/old.deb"
cp "$2" "$work/new.deb"
cp packaging/installed.sh packaging/backlog.sh "$work"
packaging/machine.sh "$work" /test/installed.sh
