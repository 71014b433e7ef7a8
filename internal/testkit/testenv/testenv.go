// Package testenv provides what tests need from the machine that they run on: processes, free
// ports, TCP connections, seeds, and a way to wait.
//
// The functions that find programs and files of other projects exist only with the build tag e2e,
// so go test ./... needs Go alone. If such a program or file is missing, the test fails.
//
// Only tests, and programs that test or measure, use the package. Each Process has goroutines that
// end with its program.
package testenv

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
	"testing"
)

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
	// A child process would keep the socket until its exec, and seem to be the server. Elsewhere
	// package net takes this lock itself.
	if runtime.GOOS == "linux" {
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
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

// Listen listens on a free TCP port of 127.0.0.1 until the end of the test.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Dial returns a TCP connection that is closed at the end of the test.
func Dial(t testing.TB, address string) net.Conn {
	t.Helper()
	nc, err := net.DialTimeout("tcp", address, Patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

// Loopback returns both sides of a TCP connection. They are closed at the end of the test.
func Loopback(t testing.TB) (server, client net.Conn) {
	t.Helper()
	l := Listen(t)
	defer l.Close()
	client = Dial(t, l.Addr().String())
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Close() })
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

// ReadFile is like os.ReadFile, but an error fails the test.
func ReadFile(t testing.TB, path string) []byte {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// WriteFile writes a file that only its owner may read, and returns its path.
func WriteFile[T string | []byte](t testing.TB, path string, content T) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// ShortDir is like t.TempDir, whose path may be too long for a Unix socket.
func ShortDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "unio")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}
