#!/bin/sh
# Builds the simulator with a runtime that makes it repeatable: tools/simulation/build.sh FILE [FLAG...]
#
# The script edits copies of a few files of the installed Go, and gives them to the compiler as an
# overlay. So Go builds all packages again, once. ADR 138 has the reason for each edit.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$here/../.."
root=$(go env GOROOT)
version=$(go env GOVERSION)
case $version in
go1.27*) ;;
*)
	supported=$(sed -n 's/^toolchain //p' go.mod)
	echo "$0: the simulator needs Go 1.27, and this is $version." >&2
	echo "Set GOTOOLCHAIN=$supported, and Go downloads that version itself." >&2
	exit 1
	;;
esac

# Go refuses an overlay for files in the module cache, which has the versions that it downloads.
case $root in
"$(go env GOMODCACHE)"/*)
	ln -s "$root" "$work/goroot"
	root=$work/goroot
	export GOROOT="$root" GOTOOLCHAIN=local PATH="$root/bin:$PATH"
	;;
esac

from=$root/src
maps=internal/runtime/maps
mkdir -p "$work/runtime" "$work/sync" "$work/time" "$work/$maps"
cp "$here/runtime.go.in" "$work/runtime/simulation.go"
cp "$here/sync.go.in" "$work/sync/simulation.go"
cp "$here/time.go.in" "$work/time/simulation.go"
cp "$here/maps.go.in" "$work/$maps/simulation.go"

# edit FILE SCRIPT applies a script of sed, and fails if that changes nothing.
edit() {
	[ -f "$work/$1" ] || cp "$from/$1" "$work/$1"
	sed "$2" "$work/$1" >"$work/edited"
	if cmp -s "$work/$1" "$work/edited"; then
		echo "$0: $1 is another one in this version of Go: $2" >&2
		exit 1
	fi
	mv -f "$work/edited" "$work/$1"
}

# begin FILE FUNCTION STATEMENT makes a function begin with a statement.
begin() { edit "$1" "s/^func $2(.*{\$/& $3;/"; }

# Hashes, the order of maps and of select, and the order of equal timers follow from the seed.
edit runtime/rand.go 's/\(globalRand\.state\.Init\)(\*seed)/\1([32]byte{1})/'
begin runtime/rand.go rand 'if drawsSimulatedRand() { return simulatedRand() }'
edit runtime/select.go 's/cheaprandn(/simulatedChoice(/'
# A timer draws only once, because it may or may not have left the heap when it is set again.
edit runtime/time.go 's/t\.rand = .*/if t.rand == 0 { t.rand = uint32(simulatedRand()) }/'

# So does the order of a map whose keys are pointers, although their addresses may differ.
edit runtime/iface.go 's/cheaprand()/simulatedCacheChoice()/'
without_aes='s/^\([[:space:]]*\)if \(.*GOARCH\)/\1if false \&\& \2/'
edit $maps/runtime_alg.go "/^func AlgInit(/,/^}/$without_aes"
edit $maps/runtime_hash64.go '/^func memHash64Fallback(/,/^}/s/uintptr(k)/StableAddress(&)/'
edit runtime/proc.go 's/maps\.AlgInit()/maps.StableAddress = stableAddress; &/'
edit runtime/mheap.go '/^type mspan struct/,/^}/s/^}/simulatedSerial uintptr }/'
begin runtime/mheap.go '(h \*mheap) initSpan' 'numberSpan(s, typ, spanclass)'

# Real time decides nothing: no goroutine is preempted, and no mutex sees how long it has waited.
begin runtime/proc.go retake 'if runsSimulation() { return 0 }'
begin runtime/sema.go internal_sync_nanotime 'if b := getg().bubble; b != nil { return b.now }'
edit runtime/time.go '/^func time_runtimeNow(/,/^}/s/time_now()/dateOutsideBubble()/'

# The bubble has a run queue of its own.
begin runtime/proc.go runqput 'if putSimulated(gp, next) { return }'
begin runtime/proc.go globrunqput 'if putSimulated(gp, false) { return }'
begin runtime/proc.go runqempty 'if !simulation.runnable.empty() { return false }'
begin runtime/proc.go runqget 'if gp = simulation.runnable.pop(); gp != nil { return gp, false }'

# Virtual time goes on while a goroutine waits for a mutex, so a disk may be slow under a lock.
edit runtime/runtime2.go 's/^var isIdleInSynctest = .*{$/& waitReasonSyncMutexLock: true,/'
edit runtime/runtime2.go 's/^var isIdleInSynctest = .*/& waitReasonSyncRWMutexLock: true,/'
edit runtime/runtime2.go 's/^var isIdleInSynctest = .*/& waitReasonSyncRWMutexRLock: true,/'

# Goroutines belong to a process, which has its own clocks and can be paused.
edit runtime/runtime2.go '/^type g struct/,/^}/s/^}/simulatedProcess *SimulatedProcess }/'
edit runtime/proc.go 's/newg\.bubble = .*/&; newg.simulatedProcess = callergp.simulatedProcess/'
begin runtime/proc.go gdestroy 'gp.simulatedProcess = nil'
# Any call may be preempted, which a worker of the garbage collector must not be when it wakes up.
# So only the goroutines of a process make this one.
hold='if gp.simulatedProcess != nil { holdWhilePaused(reason) }'
edit runtime/proc.go "/^func gopark(/,/^}/s/^}/$hold }/"
edit runtime/time.go '/^func time_runtimeNow(/,/^}/s/return sec, nsec, 0/return simulatedClocks()/'
edit time/time.go 's/^var startNano int64 = .*/var startNano int64/'
edit time/sleep.go 's/, sendTime,/, sendTimeOfProcess(),/'
edit time/tick.go 's/, sendTime,/, sendTimeOfProcess(),/'
begin time/sleep.go AfterFunc 'f = inSameProcess(f)'

# A process may hold up a goroutine that takes a lock, as a busy machine would.
begin sync/mutex.go '(m \*Mutex) Lock' 'mayBePreempted()'
begin sync/rwmutex.go '(rw \*RWMutex) RLock' 'mayBePreempted()'

{
	printf '{"Replace": {'
	separator=
	for file in "$work"/runtime/*.go "$work"/sync/*.go "$work"/time/*.go "$work/$maps"/*.go; do
		printf '%s"%s": "%s"' "$separator" "$from${file#"$work"}" "$file"
		separator=,
	done
	echo '}}'
} >"$work/overlay.json"
CGO_ENABLED=0 go test -c -vet=off -tags simulation -overlay "$work/overlay.json" \
	-gcflags=all=-dwarf=false -ldflags=-w -o "$@" .
