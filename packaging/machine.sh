#!/usr/bin/env bash
# Runs a command in a copy of this machine, and fails if the command does.
#
#   packaging/machine.sh FOLDER COMMAND
#
# It boots systemd in a copy of this machine's files that exists only in memory, with a network, a
# process list and control groups of its own. So it changes nothing here, and whatever it starts
# ends with it. The command runs in FOLDER, which is /test there. This script must run as root.
set -euo pipefail

folder=$1
group=unio-machine-$$
groups=() # the control groups of the copy, one in each hierarchy that systemd uses
trap 'cleanup' EXIT

cleanup() {
	for hierarchy in "${groups[@]}"; do
		echo $$ >"$(dirname "$hierarchy")/cgroup.procs"
		find "$hierarchy" -depth -type d -exec rmdir {} \;
	done
}

while read -r hierarchy; do
	mkdir "$hierarchy/$group"
	groups+=("$hierarchy/$group")
	echo $$ >"$hierarchy/$group/cgroup.procs"
done < <(awk '$3 == "cgroup2" || $4 ~ /name=systemd/ {print $2}' /proc/mounts)

timeout --kill-after=5 900 unshare --mount --pid --net --ipc --uts --cgroup --fork --kill-child \
	"$(dirname "$0")/boot.sh" "$folder" "$2" </dev/null || true # systemd powers off by a signal
cat "$folder/log" >&2
[ -e "$folder/succeeded" ]
