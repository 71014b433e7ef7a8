#!/bin/sh
# Makes the machine of packaging/machine.sh a small board without a screen, for week.test.mjs. It
# has the user pi, who may use sudo, and is reached only by SSH.
set -eu

if ! id pi; then
	rm -rf /etc/systemd/system/multi-user.target.wants /etc/rc?.d/S*
	systemctl daemon-reload
	useradd --create-home --shell /bin/bash --password '*' pi
	echo 'pi ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/pi
	install -d -o pi -g pi ~pi/.ssh ~pi/broker
	install -o pi -g pi -m 600 /test/key.pub ~pi/.ssh/authorized_keys
	install -o pi -g pi -m 755 /test/unio ~pi/broker/unio
fi
hostname pi
echo '127.0.0.1 localhost pi' >/etc/hosts
systemctl start multi-user.target

# The network comes after the services. Docker's bridge has the first address.
ip link add docker0 type bridge
ip address add 172.17.0.1/16 dev docker0
ip link set docker0 up
until ip link set eth0 up 2>/dev/null; do sleep 0.1; done
ip address add 192.168.1.20/24 dev eth0
ip route add default via 192.168.1.1
mkdir -p /run/sshd
/usr/sbin/sshd -f /dev/null -h /test/key -o StrictModes=no

# The machine is switched off when this script ends, so a reboot waits here for the broker.
trap 'until [ -z "$(pidof unio)" ]; do sleep 0.1; done; exit' TERM
sleep infinity &
wait
