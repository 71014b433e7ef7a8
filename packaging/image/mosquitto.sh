#!/bin/sh
# This is /usr/sbin/mosquitto in the image. It prepares the data volume, and becomes the broker.
data=/mosquitto/data/

# Unlike Mosquitto, the image also stores its data if the configuration has no persistence line. The
# Dockerfile sets this too, but some runtimes replace the environment.
export UNIO_DEFAULT_DATA="${UNIO_DEFAULT_DATA-/data}"
# Bridges keep their client ids, although each container has another host name.
export UNIO_KEEP_BRIDGE_IDS="${UNIO_KEEP_BRIDGE_IDS-true}"

config='' previous='' only_test=''
for argument; do
	case $previous in -c | --config | --config-file) config=$argument ;; esac
	case $argument in --test-config) only_test=yes ;; esac
	previous=$argument
done
if [ -z "$config" ] || [ -n "$only_test" ]; then
	exec /usr/bin/mosquitto "$@"
fi

# The first start on a volume of Mosquitto imports its sessions and retained messages. If that
# fails, the report says why, and the broker starts without them.
if [ -s "${data}mosquitto.db" ] && [ ! -e "${data}mosquitto.db.unio" ]; then
	unio migrate --from "$config"
fi

# Scripts create password files here as root. The slash at the end of the path makes chown follow
# the link. A volume may be read-only, and the broker reports what it really cannot use.
if [ "$(id -u)" = 0 ]; then
	chown -R "${PUID:-1883}:${PGID:-${PUID:-1883}}" "$data" 2>/dev/null
fi

# An empty variable counts too, so that the broker refuses it.
first_logins=${UNIO_FIRST_USERS+set}${UNIO_FIRST_USERS_FILE+set}
first_logins=$first_logins${UNIO_FIRST_OPERATOR+set}${UNIO_FIRST_OPERATOR_FILE+set}

# Unless the user has a configuration, the console writes one into the data volume. First logins
# need none.
if cmp -s "$config" /usr/share/unio/mosquitto.conf; then
	if [ -e /data/unio.conf ]; then
		exec /usr/bin/mosquitto -c /data/unio.conf
	elif [ -n "$first_logins" ]; then
		exec /usr/bin/mosquitto -c /usr/share/unio/closed.conf
	elif [ -n "${UNIO_SETUP_HOST-}" ]; then
		cd /data && exec /usr/bin/mosquitto
	fi
fi

exec /usr/bin/mosquitto "$@"
