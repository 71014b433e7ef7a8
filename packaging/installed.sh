#!/usr/bin/env bash
# The steps of install_test.sh. systemd runs them in the copy of the machine.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive HOME=/root
trap 'echo "FAILED in line $LINENO: $BASH_COMMAND"; journalctl --no-pager -n 30 -u unio || true' ERR

install() { apt-get install -q -y --no-install-recommends --allow-downgrades "$@" >apt.log 2>&1 || { cat apt.log; false; }; }
say() { echo "== $*"; }
owned() { # owned PATH OWNER:GROUP MODE
	[ "$(stat -c '%U:%G %a' "$1")" = "$2 $3" ] || { stat "$1"; false; }
}
publish() { unio pub -q 1 "$@"; }
kept() { unio sub -t kept -C 1 -W 10 "$@"; }
# A negated command does not end the script, but a function that fails does.
refuses_anonymous() { ! kept 2>/dev/null; }

# paths_of_unio lists the files and folders that are named after Unio, in sorted order.
paths_of_unio() {
	find /etc /usr /var -xdev -path /usr/local -prune -o -path /var/lib/dpkg -prune -o \
		-path /var/cache/man -prune -o \( -name unio -o -name _unio -o -name 'unio[.-]*' \) -print | sort
}

rm -f /var/lib/man-db/auto-update # the index of all man pages takes longer than the tests
paths_of_unio >paths-before # The machine may have such paths already, for example in a checkout.

say "a new installation serves clients"
systemctl disable --now --quiet mosquitto.service
began=$(date +%s%N)
install ./old.deb
publish -t kept -m "before the upgrade" -r
[ "$(kept)" = "before the upgrade" ]
echo "from the package to the first message: $((($(date +%s%N) - began) / 1000000)) ms"
systemctl is-active unio.service
[ "$(unio sub -t '$SYS/broker/version' -C 1 -W 10)" = "$(unio --version)" ]
journalctl -u unio | grep -q "Clients can connect to 127.0.0.1:1883"
unio clients # over the socket for operators

say "a long queue outlasts a restart"
./backlog.sh fill
systemctl restart unio.service
./backlog.sh take

say "files belong to whom they should"
owned /usr/bin/unio root:root 755
owned /etc/unio root:unio 2750
owned /etc/unio/unio.conf root:unio 640
owned /var/lib/unio unio:unio 750
owned /var/log/unio unio:unio 750
[ -z "$(find /var/lib/unio ! -user unio)" ]
[ "$(ps -o user= -C unio)" = unio ]

say "the manual keeps its folders"
for file in README.md docs/guides/start.md docs/images/console-clients.png deploy/kubernetes.yaml; do
	dpkg-query --listfiles unio | grep -x "/usr/share/doc/unio/$file"
done

say "systemd finds no fault in the units"
[ -z "$(systemd-analyze verify unio.service unio.socket 2>&1)" ]
systemd-analyze security unio.service --threshold=25 --no-pager >security.log || { cat security.log; false; }

say "unio init sets up the service, which can then add users itself"
echo secret | unio init --user ann
systemctl restart unio.service
[ "$(kept -u ann -P secret -p 8883 --cafile /etc/unio/certs/ca.crt)" = "before the upgrade" ]
curl -fsS --unix-socket /run/unio/admin.sock -X PUT -H 'Content-Type: application/json' \
	-d '{"file": "/var/lib/unio/passwd", "name": "joe", "password": "other"}' http://unio/api/v1/users
[ "$(kept -u joe -P other)" = "before the upgrade" ]
owned /etc/unio/certs/ca.key root:unio 600
unio reload
unio status
rm -r /etc/unio/conf.d/init.conf /etc/unio/certs /var/lib/unio/passwd

say "a user with a password, from other machines, after a reload"
unio passwd -b -c /var/lib/unio/passwd ann secret
sed -i 's/^#\(listener\|password_file\)/\1/' /etc/unio/unio.conf
unio -c /etc/unio/unio.conf --test-config
systemctl restart unio.service
[ "$(kept -u ann -P secret)" = "before the upgrade" ]
refuses_anonymous

say "an upgrade keeps the data and the configuration"
before=$(unio --version)
install ./new.deb
[ "$(unio --version)" != "$before" ]
[ "$(unio sub -u ann -P secret -t '$SYS/broker/version' -C 1 -W 10)" = "$(unio --version)" ]
[ "$(kept -u ann -P secret)" = "before the upgrade" ]

say "systemd opens the sockets"
mkdir /etc/systemd/system/unio.socket.d
printf '[Socket]\nListenStream=\nListenStream=1883\n' >/etc/systemd/system/unio.socket.d/listen.conf
systemctl daemon-reload
systemctl stop unio.service
systemctl enable --now --quiet unio.socket
[ "$(kept -u ann -P secret)" = "before the upgrade" ] # this client starts the broker
systemctl is-active unio.service

say "logs are rotated"
echo 'log_dest file /var/log/unio/unio.log' >>/etc/unio/unio.conf
systemctl restart unio.service
logrotate -f /etc/logrotate.d/unio
publish -u ann -P secret -i after-rotation -t x -m y
grep -q after-rotation /var/log/unio/unio.log
owned /var/log/unio/unio.log unio:unio 640

say "removed, the data stays; installed again, it is in use"
apt-get remove -q -y unio >apt.log
[ ! -e /usr/bin/unio ]
[ -z "$(ps -o pid= -C unio)" ]
install ./new.deb
[ "$(kept -u ann -P secret)" = "before the upgrade" ]

say "purged, nothing is left"
apt-get purge -q -y unio >apt.log
rm -r /etc/systemd/system/unio.socket.d # made above
left=$(paths_of_unio | comm -13 paths-before -)
[ -z "$left" ] || { echo "$left"; false; }

say "one command replaces Debian's Mosquitto"
mosquitto_passwd -b -c /etc/mosquitto/passwd bob hidden
printf 'listener 1883\npassword_file /etc/mosquitto/passwd\n' >/etc/mosquitto/conf.d/test.conf
systemctl enable --now --quiet mosquitto.service
mosquitto_pub -u bob -P hidden -t kept -m "of Mosquitto" -q 1 -r
install ./new.deb
[ "$(systemctl is-active unio.service)" = inactive ]
[ "$(kept -u bob -P hidden)" = "of Mosquitto" ]
unio-replace-mosquitto
[ "$(systemctl is-active mosquitto.service)" = inactive ]
[ "$(unio sub -u bob -P hidden -t '$SYS/broker/version' -C 1 -W 10)" = "$(unio --version)" ]
[ "$(kept -u bob -P hidden)" = "of Mosquitto" ]
refuses_anonymous

say "back to Mosquitto, and once more to Unio"
systemctl disable --now --quiet unio.service
systemctl enable --now --quiet mosquitto.service
mosquitto_pub -u bob -P hidden -t kept -m "of Mosquitto, later" -q 1 -r
unio-replace-mosquitto
[ "$(kept -u bob -P hidden)" = "of Mosquitto, later" ]
[ -d /var/lib/unio/mosquitto.db.unio.old ]

echo "the package works"
