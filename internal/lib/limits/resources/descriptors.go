package resources

import (
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"syscall"

	"github.com/uniomq/unio/internal/lib/cores"
)

// Descriptors is the number of files and sockets that a process may have open.
type Descriptors int

// unlimited stands for the limit of a system that has none.
const unlimited Descriptors = 1 << 30

// Tables returns how many tables a Pebble database may keep open.
func (d Descriptors) Tables() int { return min(max(int(d)/16, 4), 256) }

// Operators returns how many connections an admin listener may have.
func (d Descriptors) Operators() int { return max(int(d)/12, 4) }

// Reserved returns how many descriptors clients may not use. They are for the tables of the store
// and of a cluster's logs, for the files that these write, for operators and for the log.
func (d Descriptors) Reserved() int {
	return min(int(d)/2, 2*d.Tables()+24+min(d.Operators(), 128))
}

// ForClients reports whether a client may keep a descriptor that the system has just returned.
//
// POSIX returns the lowest free number. So a number among the reserved ones means that all below it
// are in use, by whatever part of the process, and nothing has to be counted.
func (d Descriptors) ForClients(fd uintptr) bool {
	return d == unlimited || fd < uintptr(int(d)-d.Reserved())
}

// Spare returns an error that wraps EMFILE if only reserved descriptors are free.
func Spare() error {
	d := OpenFiles()
	fd, err := lowestFree()
	if Exhausted(err) || err == nil && !d.ForClients(fd) {
		return fmt.Errorf("%w (of the limit of %d, %d are reserved, and clients share the rest "+
			"with the broker's own files)", syscall.EMFILE, d, d.Reserved())
	}
	return nil
}

// SpareForClient returns the error that a listener would give a new client. A listener asks for a
// spare descriptor while the new connection already has one, so this holds one in its place.
func SpareForClient() error {
	standIn, err := os.OpenFile(os.DevNull, os.O_WRONLY, 0)
	if err == nil {
		defer func() { _ = standIn.Close() }() // Nothing was written.
	}
	return Spare()
}

// SpareBeside is Spare for a connection that was just accepted. Far from the limit its descriptor
// tells enough, which saves two system calls.
func SpareBeside(nc net.Conn) error {
	far := false
	if sc, ok := nc.(syscall.Conn); ok {
		if raw, err := sc.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { far = OpenFiles().ForClients(fd + 64) })
		}
	}
	if far {
		return nil
	}
	return Spare()
}

// Connections returns about how many clients fit beside the descriptors that are open, and those
// that the event loops and so many Pebble databases will open. Each open table takes one more.
func (d Descriptors) Connections(databases int) int {
	const perDatabase, perLoop, mostCounted = 12, 2, 4096
	shared := int(d) - d.Reserved()
	own := countOpen(min(shared, mostCounted)) + perDatabase*databases
	if runtime.GOOS == "linux" {
		own += perLoop * cores.Count()
	}
	return max(shared-own-1, 0) // Spare needs one
}

// RaiseLimit is the remedy for too few descriptors.
const RaiseLimit = "Raise the limit with LimitNOFILE in the systemd unit, or with ulimit -n."

// Exhausted reports whether an error means that the process or the system has no descriptor left.
func Exhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
