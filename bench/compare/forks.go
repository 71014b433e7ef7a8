package main

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/processes"
)

const foregroundAdvice = "the broker must stay in the foreground, and a script must end with exec"

var errForked = errors.New("another process than that of its command listens on the port, " +
	"so it cannot be measured: " + foregroundAdvice)

// environmentMark returns a variable that only this broker and its descendants have. Unlike a
// process group, it also stays with a daemon.
func (r *running) environmentMark() string { return "COMPARE_RUN=" + r.dir }

// killAll kills the broker and the processes that it has started.
func (r *running) killAll() {
	defer r.Kill()
	all, _ := processes.All() // Without this list, only the broker itself is known.
	for _, p := range all {
		environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", p.ID))
		if !slices.Contains(strings.Split(string(environment), "\x00"), r.environmentMark()) {
			continue
		}
		if descendant, err := os.FindProcess(p.ID); err == nil {
			_ = descendant.Kill() // It may have ended meanwhile.
		}
	}
}

// checkListener returns errForked unless the measured process has the listening socket.
func (r *running) checkListener() error {
	dir := fmt.Sprintf("/proc/%d/fd", r.pid)
	descriptors, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil // A program with capabilities hides its descriptors.
	}
	sockets := socketsOnPort(netip.MustParseAddrPort(r.addr).Port())
	for _, descriptor := range descriptors {
		target, err := os.Readlink(filepath.Join(dir, descriptor.Name()))
		if errors.Is(err, fs.ErrPermission) || slices.Contains(sockets, target) {
			return nil
		}
	}
	return errForked
}

// socketsOnPort returns the TCP sockets with a local port, as the links in /proc/PID/fd name them.
func socketsOnPort(port uint16) (sockets []string) {
	const addressColumn, inodeColumn = 1, 9
	suffix := fmt.Sprintf(":%04X", port)
	for _, path := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		table, _ := os.ReadFile(path) // A kernel without IPv6 lacks the second file.
		for row := range strings.Lines(string(table)) {
			columns := strings.Fields(row)
			if len(columns) > inodeColumn && strings.HasSuffix(columns[addressColumn], suffix) {
				sockets = append(sockets, "socket:["+columns[inodeColumn]+"]")
			}
		}
	}
	return sockets
}
