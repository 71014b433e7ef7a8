# shellcheck shell=bash
# The journey's steps for the archive for Windows, whose user installs the service.

source wine.sh
folder=$drive_c/$(basename "${file:?}" .zip)

install() {
	start_wine
	unzip -q "$file" -d "$drive_c"
	unio service install
	unio service start
}

set_up() {
	unio service uninstall
	eventually is_free 1883
	echo "a password" | unio init --user joe --dir 'C:\broker'
	unio service install -c 'C:\broker\unio.conf'
	net start unio
	# shellcheck disable=SC2034 # The journey reads it.
	ca_file=$drive_c/broker/certs/ca.crt
}

check_more() {
	say "a second service, and a broken configuration, are refused"
	if unio service install; then fail "the service can be installed twice"; fi
	net stop unio
	echo nonsense >>"$drive_c/broker/unio.conf"
	if unio service start 2>broken.log; then fail "it starts with a broken configuration"; fi
	grep "status 3" broken.log
}

uninstall() {
	unio service uninstall
	expect "the service" "$(state_of unio)" ""
	rm -r "$folder"
}
