# shellcheck shell=bash
# Starts Wine, and has the journey's steps that all files for Windows share. They use the variable
# folder, which is the path of the program's folder on this machine.

export WINEPREFIX=$HOME/wine WINEDEBUG=-all WINEDLLOVERRIDES=mscoree,mshtml= LANG=C.UTF-8
drive_c=$WINEPREFIX/drive_c

# Wine shuts down, with its services, when the last ordinary program has ended. So one stays open.
boot_wine() {
	sleep infinity | wine cmd >/dev/null 2>&1 &
	wine cmd /c exit >/dev/null 2>&1
}

start_wine() {
	wine wineboot --init >/dev/null 2>&1
	wineserver --wait
	# Go takes random numbers from this library, which Wine has only since version 8.15.
	local library=$drive_c/windows/system32/bcryptprimitives.dll
	[ -e "$library" ] || x86_64-w64-mingw32-gcc -shared -o "$library" random.c -ladvapi32
	boot_wine
}

unio() { wine "${folder:?}/unio.exe" "$@"; }

# state_of SERVICE prints a word such as RUNNING, or nothing if there is no such service.
state_of() { { wine sc query "$1" || true; } | tr -d '\r' | awk '$1 == "STATE" { print $4 }'; }

is_in_state() { [ "$(state_of "$1")" = "$2" ]; }

# net ACTION SERVICE waits for the result, which Wine's own command does not.
net() {
	wine net "$1" "$2"
	case $1 in
	start) eventually is_in_state "$2" RUNNING ;;
	stop) eventually is_in_state "$2" STOPPED ;;
	esac
}

# Wine's service manager does not notice a crash. So Wine is shut down after the kill, and the
# service starts again at the next boot.
crash() {
	wine taskkill /f /im unio.exe
	wineserver --kill
	wineserver --wait
	eventually is_free 1883
	boot_wine
	eventually is_in_state unio RUNNING
}

show_logs() { tail -n 30 "$folder"/log/*.log; }
