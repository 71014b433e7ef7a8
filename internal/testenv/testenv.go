// Package testenv provides what tests need from the machine that they run on: programs and files of
// other projects, processes, free ports, and TCP connections.
//
// If a program or file is missing, the test is skipped. If UNIO_REQUIRE_INTEROP is set, the test
// fails instead, so that no test is skipped unnoticed. Only tests use the package. It starts one
// goroutine for each Process, which ends with the program.
package testenv

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
)

const notInstalled = "%s is not installed: apt-get install %s"

// Program returns the path of a program. It looks in PATH, in /usr/sbin and in the given folders,
// which may be patterns. If the program is missing, the test is skipped or fails.
func Program(t testing.TB, name, debianPackage string, folders ...string) string {
	t.Helper()
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, folder := range append([]string{"/usr/sbin"}, folders...) {
		matches, err := filepath.Glob(filepath.Join(folder, name))
		if err != nil {
			t.Fatal(err)
		}
		if len(matches) > 0 {
			return matches[len(matches)-1]
		}
	}
	Missing(t, notInstalled, name, debianPackage)
	return ""
}

// File checks that a file of a Debian package exists. If it is missing, the test is skipped or
// fails.
func File(t testing.TB, path, debianPackage string) {
	t.Helper()
	if _, err := os.Stat(path); err != nil {
		Missing(t, notInstalled, path, debianPackage)
	}
}

// Missing skips the test or lets it fail, because something that it needs is missing.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	if os.Getenv("UNIO_REQUIRE_INTEROP") != "" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// FreePort returns a port on which no process was listening a moment ago, neither on 127.0.0.1 nor
// on ::1. It is for programs that cannot choose a free port themselves. The port is not in the
// range for outgoing connections (from 32768 on Linux, from 49152 on other systems), because a
// connection of another test could take it in the meantime.
//
// Until the test ends, no other call returns the same port, also not in another process.
func FreePort(t testing.TB) int {
	t.Helper()
	var ports Ports
	t.Cleanup(ports.Release)
	port, err := ports.Free()
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// Ports is [FreePort] without a test, for TestMain and for programs. It reserves a TCP port by
// holding the UDP port with the same number. The zero value is ready for use.
type Ports struct {
	mu   sync.Mutex
	held []net.Conn
}

// Free reserves a free port until Release.
func (p *Ports) Free() (int, error) {
	ipv6 := HasIPv6()
	for range 100 {
		port := 10000 + rand.IntN(22000)
		held, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			continue
		}
		if !free("127.0.0.1", port) || ipv6 && !free("::1", port) {
			_ = held.Close()
			continue
		}
		p.mu.Lock()
		p.held = append(p.held, held)
		p.mu.Unlock()
		return port, nil
	}
	return 0, errors.New("no port is free")
}

// Release ends all reservations.
func (p *Ports) Release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, held := range p.held {
		_ = held.Close()
	}
	p.held = nil
}

func free(address string, port int) bool {
	l, err := net.Listen("tcp", net.JoinHostPort(address, fmt.Sprint(port)))
	if err != nil {
		return false
	}
	_ = l.Close()
	return true
}

// HasIPv6 reports whether a process can listen on ::1.
func HasIPv6() bool {
	l, err := net.Listen("tcp", "[::1]:0")
	if err == nil {
		_ = l.Close()
	}
	return err == nil
}

// Loopback returns both sides of a TCP connection. They are closed at the end of the test.
func Loopback(t testing.TB) (server, client net.Conn) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if server, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Close()
		_ = client.Close()
	})
	return server, client
}

// Track makes Go's test cache notice changes of the files in a folder. The cache sees what the test
// itself reads, but not what other processes read for it.
func Track(t testing.TB, folder string) {
	t.Helper()
	if _, err := os.ReadDir(folder); err != nil {
		t.Fatal(err)
	}
}

// Root fails the test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("this test must run as root")
	}
}
