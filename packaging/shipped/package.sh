# shellcheck shell=bash
# The journey's steps for a deb or an rpm, whose broker systemd runs.

source processor.sh

unio() { "${emulator[@]}" /usr/bin/unio "$@"; }

# allow_processor lifts only those limits of the unit that another processor's program cannot obey.
allow_processor() {
	case $file in *amd64* | *x86_64*) return ;; esac
	mkdir -p /etc/systemd/system/unio.service.d
	cat >/etc/systemd/system/unio.service.d/processor.conf <<-END
		[Service]
		ExecStart=
		ExecStart=${emulator[*]} /usr/bin/unio -c /etc/unio/unio.conf
		MemoryDenyWriteExecute=no
		SystemCallArchitectures=x86
	END
}

install() {
	allow_processor
	case $file in
	*.deb) dpkg --install --force-architecture "$file" ;;
	*.rpm) rpm --install --force-debian --nodeps --ignorearch "$file" ;;
	esac
	systemctl is-active unio.service
}

set_up() {
	echo "a password" | unio init --user joe
	systemctl restart unio.service
	# shellcheck disable=SC2034 # The journey reads it.
	ca_file=/etc/unio/certs/ca.crt
}

has_restarted() {
	[ "$(systemctl show --value --property NRestarts unio.service)" = 1 ] &&
		systemctl is-active unio.service
}

crash() {
	systemctl kill --signal KILL unio.service
	eventually has_restarted
}

check_more() { expect "the broker's user" "$(ps -o user= -p "$(listener_of 1883)")" unio; }

uninstall() {
	case $file in
	*.deb) dpkg --remove unio ;;
	*.rpm) rpm --erase --force-debian unio ;;
	esac
	[ ! -e /usr/bin/unio ] || fail "the program is still there"
	[ -e /var/lib/unio/passwd ] || fail "the data is gone"
}

show_logs() { journalctl --no-pager --lines 30 --unit unio; }
