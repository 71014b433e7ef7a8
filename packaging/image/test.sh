#!/usr/bin/env bash
# Makes the files of the container image and starts them with runc, as Docker would: with Docker's
# rights, with the instructions of the Dockerfile, and with the settings that compose files for
# Mosquitto's image have.
set -euo pipefail
cd "$(dirname "$0")/../.."

work=$(mktemp -d)
name=unio-image-$$
pid=
trap 'status=$?; [ $status = 0 ] || cat "$work/log" >&2; stop; rm -rf "$work"' EXIT
trap 'echo "$0:$LINENO: failed" >&2' ERR
stop() { [ -z "$pid" ] || { runc kill "$name" TERM || kill "$pid"; wait "$pid" || true; pid=; }; }

packaging/image/rootfs.sh "$work/rootfs"

# instruction prints the list of an instruction of the Dockerfile.
instruction() { sed -n "s/^$1 [^[]*\(\[.*\]\)$/\1/p" Dockerfile; }

# service begins a new case, with empty folders and the defaults of the Dockerfile. The variables
# have the names of the keys of a compose file. A volume is FOLDER:PATH, with a folder in $work.
service() {
	stop
	echo "$1"
	rm -rf "$work/config" "$work/data" "$work/anonymous"
	mkdir "$work/config" "$work/data" "$work/anonymous"
	entrypoint=$(instruction ENTRYPOINT) command=$(instruction CMD)
	user=0 read_only=false environment='[]'
	volumes=(config:/mosquitto/config data:/mosquitto/data)
}
configure() { printf '%s\n' "$@" >"$work/config/mosquitto.conf"; }
list() { jq -nc '$ARGS.positional' --args -- "$@"; }

# mounts prints the volumes of the service, and those of the image that it does not replace.
mounts() {
	local path
	for path in $(instruction VOLUME | jq -r '.[]'); do
		mkdir -p "$work/anonymous$path"
		chown --reference "$work/rootfs$path" "$work/anonymous$path"
		[[ "${volumes[*]} " == *":$path "* ]] || echo "anonymous$path:$path"
	done
	printf '%s\n' "${volumes[@]}"
}

# run runs the container until it ends. Like Docker, it mounts shorter paths first.
run() {
	mounts | jq -Rn --arg work "$work" --argjson entrypoint "$entrypoint" --argjson command "$command" \
		--argjson user "$user" --argjson read_only "$read_only" --argjson environment "$environment" '
		(["CHOWN", "DAC_OVERRIDE", "FSETID", "FOWNER", "SETGID", "SETUID", "NET_BIND_SERVICE", "KILL"]
			| map("CAP_" + .)) as $rights
		| [inputs | split(":") | {source: "\($work)/\(.[0])", destination: .[1], options: ["bind"]}]
		| {
			ociVersion: "1.0.2",
			root: {path: "rootfs", readonly: $read_only},
			process: {
				args: ($entrypoint + $command),
				env: (["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"] + $environment),
				cwd: "/",
				user: {uid: $user, gid: $user},
				capabilities: {bounding: $rights, effective: $rights, permitted: $rights}
			},
			mounts: ([
				{destination: "/proc", type: "proc", source: "proc"},
				{destination: "/dev", type: "tmpfs", source: "tmpfs"}
			] + sort_by(.destination | split("/") | length)),
			linux: {namespaces: [{type: ("pid", "network", "ipc", "uts", "mount")}]}
		}' >"$work/config.json"
	runc run --bundle "$work" "$name" </dev/null >"$work/log" 2>&1
}

# start starts the container, waits until the broker serves clients, and runs the health check.
start() {
	: >"$work/log" # here, because the shell of the container may do it too late
	run &
	pid=$!
	until grep -q ' running$' "$work/log"; do
		kill -0 "$pid" || return 1
		sleep 0.1
	done
	healthy
}
inside() { runc exec "$name" "$@"; }
healthy() { inside "$(instruction HEALTHCHECK | jq -r '.[0]')"; }
keep() { inside mosquitto_pub -t kept -m "in the volume" -q 1 -r "$@"; }
is_kept() { [ "$(inside mosquitto_sub -t kept -C 1 -W 10 "$@")" = "in the volume" ]; }
backlog() { inside /bin/sh -c "$(cat packaging/backlog.sh)" backlog "$@"; }
persistent=('listener 1883' 'persistence true' 'persistence_location /mosquitto/data/')

service "PUID owns the data, which outlives the container"
environment=$(list PUID=1234)
configure "${persistent[@]}" 'password_file /mosquitto/config/passwd'
chown -R 1234:1234 "$work/config" # but data is root's, as Docker makes it
run && exit 1                     # there is no password file yet
grep -q 'password file' "$work/log"
"$work/rootfs/usr/bin/mosquitto_passwd" -b -c "$work/config/passwd" ann secret
start
keep -u ann -P secret
stop
start # with the same data, but otherwise a new container
is_kept -u ann -P secret
[ "$(stat -c %u "$work/data/mosquitto.db.unio")" = 1234 ]

service "the command names /usr/sbin/mosquitto, and the health check needs a shell"
command=$(list /usr/sbin/mosquitto -c /mosquitto-no-auth.conf) volumes=(data:/mosquitto/data)
start
inside /bin/sh -c 'mosquitto_pub -t alive -n || exit 1'
inside /bin/sh -c 'mosquitto_sub -t "\$SYS/#" -C 1 -i healthcheck -W 20 | grep -q .'
[ "$(inside pidof mosquitto)" = 1 ]
keep # That file has no persistence line.
backlog fill
stop
start
is_kept
backlog take

service "an entrypoint creates a password file that the broker can reload"
configure "${persistent[@]}" 'password_file /mosquitto/data/passwd' 'acl_file /mosquitto/config/acl'
entrypoint=$(list /bin/ash -ec 'umask 077
	mosquitto_passwd -c -b /mosquitto/data/passwd ann secret
	echo "pattern readwrite #" >/mosquitto/config/acl
	chown -R mosquitto:mosquitto /mosquitto/data /mosquitto/config
	exec /docker-entrypoint.sh "$@"' --)
start
keep -u ann -P secret
[ "$(stat -c %u "$work/data/passwd" "$work/config/acl" | xargs)" = "1883 1883" ]

service "the health check follows the command's configuration, and fails when the broker hangs"
printf '%s\n' 'listener 1884' 'listener 9883' 'protocol http_api' \
	'http_dir /usr/share/mosquitto/dashboard' >"$work/config/other.conf"
configure 'listener 1883'
command=$(list mosquitto -c /mosquitto/config/other.conf)
start
runc kill "$name" STOP
healthy 2>/dev/null && hung=healthy || hung=unhealthy
runc kill "$name" CONT
[ "$hung" = unhealthy ]

service "a read-only container of the user 1883 has the volumes of the image, and its time zone"
user=1883 read_only=true environment=$(list TZ=Asia/Kolkata) volumes=(config:/mosquitto/config)
configure "${persistent[@]}" 'log_dest stderr' 'log_dest file /mosquitto/log/mosquitto.log' \
	'log_timestamp_format %z'
start
[ -d "$work/anonymous/data/mosquitto.db.unio" ]
grep -q '^+0530' "$work/anonymous/log/mosquitto.log"

service "the image's volumes do not cover those at /config and /data"
volumes=(config:/config data:/data)
configure "${persistent[@]}"
start
[ -d "$work/data/mosquitto.db.unio" ]

service "UNIO_SETUP_HOST offers the setup, and the next container goes on with its files"
environment=$(list UNIO_SETUP_HOST=192.0.2.7) volumes=(data:/data)
start
until link=$(grep -Eo 'https://192.0.2.7:9883/#/setup/\w+' "$work/log"); do sleep 0.1; done
broker=$(runc state "$name" | jq .pid)
grep -Pq '^Uid:(\t1883){4}$' "/proc/$broker/status"
nsenter --target "$broker" --net curl --fail --silent --insecure --json \
	'{"token": "'"${link##*/}"'", "name": "ann", "password": "a long password", "network": true, "console": true}' \
	https://127.0.0.1:9883/api/v1/setup/broker
until grep -q 'The web console is at https://192.0.2.7:9883' "$work/log"; do sleep 0.1; done
healthy
inside unio user add plug --for tasmota | grep 'MqttHost 192.0.2.7;' >/dev/null
stop
environment='[]'
start
inside unio console | grep -q '^https://192.0.2.7:9883/#/login/'

service "first logins start a closed broker"
environment=$(list 'UNIO_FIRST_USERS=joe:a secret' 'UNIO_FIRST_OPERATOR=ann:a long password')
volumes=(data:/data)
start
inside unio pub -u joe -P 'a secret' -q 1 -t a -m b
if inside unio pub -t a -m b 2>/dev/null; then
	echo "an anonymous client has connected" >&2
	exit 1
fi
inside unio admin user list | grep -w ann >/dev/null

service "the first start imports what Mosquitto has stored"
printf '%s\n' 'listener 1883' 'allow_anonymous true' 'user root' 'persistence true' \
	"persistence_location $work/data/" >"$work/original.conf"
# shellcheck disable=SC2016
timeout 60 unshare --net --pid --fork --kill-child sh -c 'busybox ip link set lo up
	/usr/sbin/mosquitto -c "$1" &
	until mosquitto_pub -t kept -m "in the volume" -q 1 -r; do sleep 0.1; done
	kill $! && wait' -- "$work/original.conf" >"$work/log" 2>&1
configure "${persistent[@]}" 'allow_anonymous true'
start
is_kept

stop
echo "the image works"
