#!/bin/sh
# Makes the root file system of the image for tests: packaging/image/rootfs.sh FOLDER
# Debian's busybox-static stands in for Alpine, whose shell and tools are BusyBox, too.
set -eu
root=$(realpath "$1")

mkdir -p "$root/bin" "$root/etc" "$root/run"
mkdir -m 1777 "$root/tmp"
cp /bin/busybox "$root/bin"
chroot "$root" /bin/busybox --install -s /bin
echo 'root:x:0:0:root:/root:/bin/sh' >"$root/etc/passwd"
echo 'root:x:0:' >"$root/etc/group"
printf '127.0.0.1 localhost\n::1 localhost\n' >"$root/etc/hosts"
"$(dirname "$0")/files.sh" "$root" 0.0.1
