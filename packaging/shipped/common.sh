# shellcheck shell=bash
# What the scripts in the copy of the machine share.

say() { echo "== $*"; }

fail() {
	echo "FAILED: $*" >&2
	return 1
}

# expect WHAT GOT WANTED fails unless two texts are equal.
expect() { [ "$2" = "$3" ] || fail "$1 is '$2', expected '$3'"; }

# eventually COMMAND... repeats a command until it succeeds, for at most a minute.
eventually() {
	local deadline=$((SECONDS + 60))
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $deadline ] || fail "it never succeeds: $*" || return
		sleep 0.2
	done
}

is_listening() { [ -n "$(ss -Hltn "sport = :$1")" ]; }

is_free() { ! is_listening "$1"; }

# listener_of PORT prints the id of the process that listens on a port.
listener_of() { ss -Hltnp "sport = :$1" | grep -o 'pid=[0-9]*' | head -n 1 | cut -d= -f2; }
