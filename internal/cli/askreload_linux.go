package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A signal has no answer. So "unio signal config-reload" connects to an abstract Unix socket whose
// name follows from the process id. The connection is the request. The broker reloads, writes
// reloadDone, or reloadFailed and the mistakes, and closes. It reads nothing. It closes at once
// unless the other process could have sent it SIGHUP.
const (
	reloadDone   = "ok\n"
	reloadFailed = "failed\n"

	reloadPatience = time.Minute // of the command
)

// reloadSocket returns the address of a broker. Containers may share their network, and so the
// names of sockets, while each has its own process ids. The 1 is the version of the exchange.
func reloadSocket(pid int) string {
	namespace, _ := os.Readlink("/proc/self/ns/pid") // without /proc the id has to do
	return fmt.Sprintf("@unio/reload-1/%s/%d", namespace, pid)
}

// peerOf returns the process at the other end of a Unix socket; nil if it is not known.
func peerOf(c net.Conn) (peer *syscall.Ucred) {
	if raw, err := c.(*net.UnixConn).SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			peer, err = syscall.GetsockoptUcred(int(fd), syscall.SOL_SOCKET, syscall.SO_PEERCRED)
			if err != nil {
				peer = nil
			}
		})
	}
	return peer
}

// maySignal reports whether a process is one of root or of our user, in our namespace.
func maySignal(peer *syscall.Ucred) bool {
	return peer != nil && peer.Pid != 0 && (peer.Uid == 0 || int(peer.Uid) == os.Getuid())
}

// answerReloads serves the socket, one request after the other, until the caller calls stop.
func (p *process) answerReloads() (stop func()) {
	l, err := net.Listen("unix", reloadSocket(os.Getpid()))
	if err != nil {
		p.log.Warn("'unio signal config-reload' will not wait for the reload: " + err.Error())
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var done sync.WaitGroup
	done.Go(func() {
		for ctx.Err() == nil {
			if c, err := l.Accept(); err == nil {
				p.answerReload(ctx, c)
				continue
			}
			select { // the process is out of descriptors, for example
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
		}
	})
	return func() {
		cancel()
		_ = l.Close() // nothing can be lost
		done.Wait()
	}
}

func (p *process) answerReload(ctx context.Context, c net.Conn) {
	defer c.Close()
	if !maySignal(peerOf(c)) {
		return
	}
	answer, r := reloadDone, p.reloads.ask()
	select {
	case <-r.done:
		if r.err != nil {
			answer = reloadFailed + r.err.Error()
		}
	case <-ctx.Done():
		answer = reloadFailed + "the broker is shutting down"
	}
	_ = c.SetWriteDeadline(time.Now().Add(time.Second))
	_, _ = io.WriteString(c, answer) // the command may be gone; the log has the answer, too
}

// askReload makes a broker reload, and waits for the result. asked is false if the process does not
// take the request: it may be Mosquitto, an earlier release, or that of another user.
func askReload(pid int) (asked bool, err error) {
	c, err := net.Dial("unix", reloadSocket(pid))
	if err != nil {
		return false, nil
	}
	defer c.Close()
	if peer := peerOf(c); peer == nil || int(peer.Pid) != pid { // everybody can take the name
		return false, nil
	}
	_ = c.SetDeadline(time.Now().Add(reloadPatience))
	answer, err := io.ReadAll(c)
	if why, failed := strings.CutPrefix(string(answer), reloadFailed); failed {
		return true, fmt.Errorf("process %d did not reload its configuration:\n%s", pid, why)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return true, fmt.Errorf("process %d did not finish the reload within %v; see its log", pid,
			reloadPatience)
	}
	return string(answer) == reloadDone, nil
}
