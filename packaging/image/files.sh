#!/bin/sh
# Adds the files of the container image to a folder that has the etc/passwd and etc/group of the
# base image: packaging/image/files.sh FOLDER [VERSION]
set -eu
cd "$(dirname "$0")/../.."
root=$1

mkdir -p "$root/usr/bin" "$root/usr/sbin" "$root/usr/share/mosquitto/dashboard" \
	"$root/etc/ssl/certs" "$root/mosquitto/config" "$root/data" "$root/log"
CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=${2-}" \
	-o "$root/usr/bin/unio" ./cmd/unio

# What people know of Mosquitto's image: its folders, and the names of its programs. The volumes of
# the Dockerfile must not be links.
ln -s mosquitto/config "$root/config"
ln -s ../data "$root/mosquitto/data"
ln -s ../log "$root/mosquitto/log"
for program in mosquitto mosquitto_pub mosquitto_sub mosquitto_rr mosquitto_passwd mosquitto_ctrl \
	mosquitto_signal; do
	ln -s unio "$root/usr/bin/$program"
done
install -m 755 packaging/image/mosquitto.sh "$root/usr/sbin/mosquitto"
install -m 755 packaging/image/docker-entrypoint.sh packaging/image/docker-healthcheck.sh "$root"
install -m 644 packaging/image/mosquitto.conf "$root/mosquitto/config"
install -D -m 644 packaging/image/mosquitto.conf "$root/usr/share/unio/mosquitto.conf"
install -m 644 packaging/image/closed.conf "$root/usr/share/unio"
install -m 644 packaging/image/mosquitto-no-auth.conf "$root"

echo "mosquitto:x:1883:1883:Unio:/data:/sbin/nologin" >>"$root/etc/passwd"
echo "mosquitto:x:1883:" >>"$root/etc/group"
chown -R 1883:1883 "$root/mosquitto" "$root/data" "$root/log"

# Authorities, for tokens, directories and databases over TLS, and the time zones that TZ can name.
cp /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs"
cp -R /usr/share/zoneinfo "$root/usr/share"
