# shellcheck shell=bash
# What .ci/run and .ci/long share: the settings of the compiler, installation, and timed steps.

# All steps compile with the same settings, so they share the build cache, also between checkouts.
export CGO_ENABLED=0
GOFLAGS="$(go env GOFLAGS) -trimpath"
export GOFLAGS

# The gate runs the tests that need no other Debian packages than these.
gate_packages=(coreutils curl make openssl mosquitto mosquitto-clients postgresql redis-server
	chromium nodejs npm)

# install_debian installs those of the given packages that are missing.
install_debian() {
	local package missing=()
	for package; do
		case $package in
		nodejs | npm) command -v "${package%js}" >/dev/null && continue ;; # Any Node.js will do here.
		esac
		[ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] ||
			missing+=("$package")
	done
	[ ${#missing[@]} -gt 0 ] || return 0
	apt-get update -q
	DEBIAN_FRONTEND=noninteractive apt-get install -q -y --no-install-recommends "${missing[@]}"
}

# install_conda PROGRAM PACKAGE... puts a program of conda-forge on the PATH.
install_conda() {
	local prefix=${TMPDIR:-/tmp}/unio-$1
	[ -x "$prefix/bin/$1" ] || micromamba create -y -q -p "$prefix" -c conda-forge "${@:2}"
	export PATH=$prefix/bin:$PATH
}

# The web console needs Node.js 26, which is newer than that of Debian 12.
install_node() {
	node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' ||
		install_conda node 'nodejs>=26'
}

install_gate() {
	install_debian "${gate_packages[@]}"
	install_node
}

logs=$(mktemp -d)
trap 'rm -rf "$logs"' EXIT

# step runs a command, and prints its output and its time when it has ended. Steps may run beside
# each other. A step that fails does not end the script before the next call of await_steps. The
# subshell keeps the CPU time of other steps out of its own.
step() (
	local TIMEFORMAT="== %0R s, and %0U + %0S s of CPU: $*" log
	log=$(mktemp -p "$logs")
	if { time "$@"; } >"$log" 2>&1; then
		cat "$log"
	else
		{
			grep -vE '^(ok|\?) +\s' "$log"
			echo "== failed: $*"
		} >>"$logs/failed"
	fi
)

# await_steps waits for the steps that run. If any step has failed, it prints their output without
# the packages that passed, and ends the script.
await_steps() {
	wait
	if [ -e "$logs/failed" ]; then
		cat "$logs/failed"
		exit 1
	fi
}
