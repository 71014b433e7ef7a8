# shellcheck shell=bash
# The journey's steps for an archive for Linux, whose broker runs in a terminal.

source processor.sh
program=/opt/${file%.tar.gz}/unio

unio() { "${emulator[@]}" "$program" "$@"; }

has_started() { grep -q ' running$' broker.log; }

start() {
	: >broker.log
	"${emulator[@]}" "$program" "$@" 2>>broker.log &
	eventually has_started
}

# stop SIGNAL returns when the broker has ended.
stop() {
	kill "-$1" "$(listener_of 1883)"
	wait
}

install() {
	tar --extract --file "$file" --directory /opt
	unio --version
	start
}

set_up() {
	stop TERM
	echo "a password" | unio init --user joe --dir /srv/broker
	start -c /srv/broker/unio.conf
	# shellcheck disable=SC2034 # The journey reads it.
	ca_file=/srv/broker/certs/ca.crt
}

crash() {
	stop KILL
	start -c /srv/broker/unio.conf
}

# The gate runs the protocol scripts on 64 bits. Here the broker and the client have 32.
check_more() {
	case $file in *386* | *armv*) ;; *) return ;; esac
	say "run the protocol scripts"
	stop TERM
	start --ephemeral
	unio test --broker 127.0.0.1:1883 --offers default-limits,no-subscribers-code,broker-aliases \
		testdata/v3 testdata/v5
}

uninstall() {
	stop TERM
	rm -r "$(dirname "$program")"
}

show_logs() { tail -n 30 broker.log; }
