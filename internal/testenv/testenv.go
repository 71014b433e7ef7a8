// Package testenv provides what tests need from the machine that they run on: programs and files of
// other projects, processes, free ports, and TCP connections.
//
// If a program or file is missing, the test is skipped. If UNIO_REQUIRE_INTEROP is set, the test
// fails instead, so that no test is skipped unnoticed. Only tests use the package. It starts one
// goroutine for each Process, which ends with the program.
package testenv

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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
// Until the test ends, no other call returns the same port, also not in another process. For this
// the test holds the UDP port with the same number.
func FreePort(t testing.TB) int {
	t.Helper()
	addresses := []string{"127.0.0.1"}
	if HasIPv6() {
		addresses = append(addresses, "::1")
	}
	for range 100 {
		port := 10000 + rand.IntN(22000)
		held, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			continue
		}
		t.Cleanup(func() { _ = held.Close() })
		if !slices.ContainsFunc(addresses, func(address string) bool {
			return !free(address, port)
		}) {
			return port
		}
	}
	t.Fatal("no port is free")
	return 0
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
