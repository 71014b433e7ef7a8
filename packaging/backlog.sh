#!/bin/sh
# Checks that a packaged broker keeps a backlog that is far longer than the floor of a queue.
#
#   backlog.sh fill [OPTION...]   leaves a session, and publishes to it
#   backlog.sh take [OPTION...]   fails unless the session then gets each message, in order
#
# The options are those of the clients. It also runs in BusyBox.
set -eu
count=5000 step=$1
shift
subscribe() { mosquitto_sub -c -i backlog -q 1 -t backlog "$@"; }
if [ "$step" = fill ]; then
	subscribe -E "$@"
	seq $count | mosquitto_pub -l -q 1 -t backlog "$@"
else
	[ "$(subscribe -C $count -W 60 "$@")" = "$(seq $count)" ]
fi
