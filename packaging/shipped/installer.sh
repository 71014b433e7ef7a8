# shellcheck shell=bash
# The journey's steps for the installer for Windows.

source wine.sh
# The name of the folder has a space, and a letter that is not ASCII.
windows_folder='C:\Program Files\Küche'
folder="$drive_c/Program Files/Küche"
menu="$drive_c/ProgramData/Microsoft/Windows/Start Menu/Programs/Unio"

# setup STATUS ARG... runs the installer silently, and fails unless it ends with that status. NSIS
# takes the rest of the line after /D= as the folder, so the arguments must not get quotes.
setup() {
	local status=0 words
	read -r -a words <<<"${*:2}"
	WINEDEBUG=-all,+process wine "${file:?}" /S "${words[@]}" >setup.log 2>programs.log || status=$?
	cat setup.log
	expect "the installer's status" $status "$1"
}

# granted prints the names that the last installer has asked icacls to open to all users. Wine has
# no permissions that could show the result.
granted() {
	sed -n 's/.*cmdline.*icacls.exe.*\\\([^\\]*\)\\" \/grant \*S-1-5-32-545.*/\1/p' programs.log |
		LC_ALL=C sort -u | xargs
}

install() {
	start_wine
	setup 0 "/D=$windows_folder"
	grep -q 'icacls.*/inheritance:r' programs.log || fail "the folder is not protected"
	expect "what all users may read" "$(granted)" \
		"LICENSE.txt NOTICE.txt THIRD-PARTY-LICENSES.txt uninstall-unio.exe unio.exe"
	expect "the service" "$(state_of unio)" RUNNING
	net stop unio
	grep -q ' terminating' "$folder/log/unio.log"
	net start unio
}

set_up() {
	echo "a password" | unio init --user joe
	net stop unio
	net start unio
	# shellcheck disable=SC2034 # The journey reads it.
	ca_file=$folder/certs/ca.crt
}

uninstall() {
	wine "$folder/uninstall-unio.exe" /S
	eventually test ! -e "$menu"
	expect "the service" "$(state_of unio)" ""
	expect "the programs that are left" "$(find "$folder" -name '*.exe*')" ""
	[ -e "$folder/unio.conf" ] || fail "the configuration is gone"
}

check_upgrade() {
	say "an upgrade keeps the configuration and the data"
	echo "# of the user" >>"$folder/unio.conf"
	cp "$folder/unio.exe" new.exe
	net stop unio
	echo "an older release" >>"$folder/unio.exe"
	net start unio
	setup 0
	cmp "$folder/unio.exe" new.exe
	expect "the retained message" "$(retained)" 21.5
	grep "of the user" "$folder/unio.conf"
	setup 2 '/D=C:\elsewhere'
	grep "Unio is installed in" setup.log
}

check_reinstall() {
	say "so does uninstalling"
	uninstall
	setup 2 '/D=C:\windows'
	grep "has other files" setup.log
	setup 0 /NOSERVICE
	setup 0
	expect "the service after an upgrade" "$(state_of unio)" ""
	unio service install
	net start unio
	expect "the retained message" "$(retained)" 21.5
	grep "of the user" "$folder/unio.conf"
}

check_mistake() {
	say "a mistake in the configuration is reported"
	net stop unio
	echo nonsense >"$folder/conf.d/mistake.conf"
	if unio service start; then fail "it starts with a broken configuration"; fi
	grep 'mistake.conf:1' "$folder/log/stderr.log"
	if unio status 2>status.log; then fail "a stopped broker has a status"; fi
	grep "net start unio" status.log

	say "relative paths count from the folder"
	echo "pid_file unio.pid" >"$folder/conf.d/mistake.conf"
	net start unio
	[ -s "$folder/unio.pid" ] || fail "the service runs in another folder"
}

# install_mosquitto makes the files with Debian's Mosquitto, and a service that has its name.
install_mosquitto() {
	local home="$drive_c/Program Files/mosquitto"
	mkdir "$home"
	mosquitto_passwd -b -c "$home/passwd" bob hidden
	printf 'user root\npersistence true\npersistence_location %s/\n' "$home" >linux.conf
	mosquitto -c linux.conf 2>/dev/null &
	local broker=$!
	eventually mosquitto_pub -t kept -m "of Mosquitto" -q 1 -r
	kill $broker
	wait $broker
	sed 's/$/\r/' >"$home/mosquitto.conf" <<-'END'
		include_dir conf.d
		password_file passwd
		persistence true
		persistence_location C:\Program Files\mosquitto\
	END
	mkdir "$home/conf.d"
	openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost \
		-keyout "$home/tls.key" -out "$home/tls.crt" 2>/dev/null
	printf '%s\n' "listener 1884 127.0.0.1" "listener 8884 127.0.0.1" "certfile tls.crt" \
		"keyfile tls.key" >"$home/conf.d/other.conf"
	x86_64-w64-mingw32-gcc -o "$home/mosquitto.exe" mosquitto_service.c
	wine sc create mosquitto start= auto binPath= 'C:\Program Files\mosquitto\mosquitto.exe'
	net start mosquitto
}

# check_moving follows docs/guides/windows.md.
check_moving() {
	say "move from Mosquitto's service"
	uninstall
	rm -r "$folder"
	install_mosquitto
	setup 10
	grep "Mosquitto's service" setup.log
	expect "the service" "$(state_of unio)" ""
	unio migrate --check
	unio migrate --check --to 'C:\trial' >migrate.log
	grep -F 'C:\trial\conf.d\other.conf' migrate.log
	if unio migrate 2>migrate.log; then fail "it migrates while Mosquitto runs"; fi
	grep "net stop mosquitto" migrate.log
	net stop mosquitto
	unio migrate
	unio service install
	net start unio
	local message
	message=$(mosquitto_sub -p 1884 -u bob -P hidden -t kept -C 1 -W 30)
	expect "Mosquitto's message" "$message" "of Mosquitto"
}

check_more() {
	grep -q 'URL=http://127.0.0.1:9883/' "$menu/Unio console.url"
	check_upgrade
	check_reinstall
	check_mistake
	check_moving
}
