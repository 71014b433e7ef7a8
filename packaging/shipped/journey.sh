#!/usr/bin/env bash
# Plays what a new user does with one file of a release. run.sh starts it in a copy of the machine.
#
# The script for the kind of the file defines these functions:
#   install          installs the file, and returns when its broker serves clients
#   unio ARG...      runs the installed command as an administrator
#   set_up           runs `unio init`, restarts the broker, and sets ca_file
#   crash            kills the broker, and returns when another one serves clients
#   check_more       checks what only this kind of file promises
#   uninstall        removes the program
#   show_logs        prints the broker's logs
set -Eeuo pipefail
export HOME=/root
file=$1
ca_file=
api=http://127.0.0.1:9883/api/v1

source common.sh
case $file in
*.deb | *.rpm) source package.sh ;;
*.tar.gz) source archive.sh ;;
*_setup.exe) source installer.sh ;;
*.zip) source zip.sh ;;
*) fail "there is no journey for $file" ;;
esac
trap 'echo "FAILED: $BASH_COMMAND, in ${FUNCNAME[*]} at lines $LINENO ${BASH_LINENO[*]}"; show_logs || true' ERR

# browser PATH JSON sends a request as the console does, with the cookie of its session.
browser() {
	curl --silent --show-error --fail-with-body --cookie cookies --cookie-jar cookies \
		--header 'Content-Type: application/json' --data "$2" "$api$1"
}

log_in() {
	local link
	link=$(unio console 2>/dev/null | tr -d '\r')
	rm -f cookies
	case $link in
	http://127.0.0.1:9883/#/setup/*)
		browser /setup "{\"token\": \"${link##*/}\", \"name\": \"ann\", \"password\": \"a long password\"}"
		;;
	http://127.0.0.1:9883/#/login/*) browser /login/link "{\"token\": \"${link##*/}\"}" ;;
	*) fail "unio console prints '$link'" ;;
	esac >/dev/null
	expect "the operator" "$(curl --silent --cookie cookies "$api/me" | jq -r .name)" ann
}

as_device() { "$1" -h localhost -p 8883 --cafile "$ca_file" -u kitchen -P "$password" "${@:2}"; }

retained() { as_device mosquitto_sub -t kitchen/state -C 1 -W 30; }

systemctl disable --quiet mosquitto.service

say "install, and exchange a message"
install
mosquitto_pub -t greeting -m hello -q 1 -r
expect "the message" "$(mosquitto_sub -t greeting -C 1 -W 30)" hello
expect "what is open to the network" "$(ss -Hltn | awk '$4 !~ /^(127.0.0.1|\[::1\]):/')" ""

say "log in to the console"
set_up
curl --silent --fail http://127.0.0.1:9883/ | grep '<title>' >/dev/null
log_in

say "add a device, and publish with TLS"
password=$(browser /devices '{"name": "kitchen"}' | jq -r .password)
as_device mosquitto_pub -t kitchen/state -m 21.5 -q 1 -r

say "kill the broker, and find the retained message"
crash
expect "the retained message" "$(retained)" 21.5
log_in
unio reload
unio clients

check_more

say "uninstall"
uninstall
eventually is_free 1883
