#!/bin/sh
# Boots systemd for machine.sh. It runs COMMAND as a service, writes its output to FOLDER/log,
# creates FOLDER/succeeded if it did, and powers off. The caller has given this process namespaces
# of its own. If FOLDER/disk is a mount point, it keeps the machine's files for the next boot.
set -e
folder=$1 command=$2

mount --make-rprivate /
if mountpoint -q "$folder/disk"; then
	mount --bind "$folder/disk" /mnt
else
	mount -t tmpfs tmpfs /mnt
fi
mkdir -p /mnt/upper /mnt/work /mnt/root
mount -t overlay overlay -o lowerdir=/,upperdir=/mnt/upper,workdir=/mnt/work /mnt/root
cd /mnt/root
mount -t proc proc proc
mount --rbind /dev dev
mount -t sysfs sysfs sys
mount -t tmpfs tmpfs sys/fs/cgroup
mkdir sys/fs/cgroup/unified sys/fs/cgroup/systemd
mount -t cgroup2 cgroup2 sys/fs/cgroup/unified
mount -t cgroup -o none,name=systemd cgroup sys/fs/cgroup/systemd
mount -t tmpfs tmpfs run
mkdir -p test
mount --bind "$folder" test
ip link set lo up
# The copy starts none of this machine's services, so it must not open their sockets either.
rm -f /mnt/root/etc/systemd/system/sockets.target.wants/*

cat >etc/systemd/system/installed.service <<-EOF
	[Unit]
	After=basic.target
	Requires=basic.target

	[Service]
	Type=oneshot
	WorkingDirectory=/test
	ExecStart=$command
	ExecStart=/bin/touch /test/succeeded
	ExecStopPost=/bin/systemctl poweroff --force --force
	StandardOutput=append:/test/log
	StandardError=inherit
EOF
exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin container=unshare \
	chroot . /lib/systemd/systemd --system --unit=installed.service --show-status=no
