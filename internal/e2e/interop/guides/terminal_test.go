//go:build e2e && unix

package guides

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// screen is the output of all terminals of a guide.
type screen struct {
	all   []*terminal
	ready atomic.Int32 // how many brokers have said that they accept clients
}

// newScreen returns a screen without terminals. Brokers say at the socket notify that they accept
// clients, as they say it to systemd.
func newScreen(t *testing.T, notify string) *screen {
	t.Helper()
	s := new(screen)
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: notify, Net: "unixgram"})
	if err == nil {
		err = os.Chmod(notify, 0o777) // the brokers may run as another user
	}
	if err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		buf := make([]byte, 4096)
		for {
			n, err := conn.Read(buf)
			if err != nil {
				return
			}
			if bytes.Contains(buf[:n], []byte("READY=1")) {
				s.ready.Add(1)
			}
		}
	})
	t.Cleanup(func() {
		_ = conn.Close()
		reading.Wait()
	})
	return s
}

// terminal is a shell and what it has printed.
type terminal struct {
	*testenv.Process
	text testenv.Buffer
}

// failure returns the error of commands that have failed. It returns nil while they run.
func (t *terminal) failure() error {
	if t.Running() {
		return nil
	}
	return t.Wait()
}

// subscribed finds the line with which a client says that it has subscribed.
var subscribed = regexp.MustCompile(`(?m)^Subscribed `)

// open runs commands in a new terminal. It returns when they have ended, when a client has
// subscribed or, unless toTheEnd is true, when a broker accepts clients.
func (s *screen) open(t *testing.T, cmd *exec.Cmd, toTheEnd bool) *terminal {
	t.Helper()
	term, before := new(terminal), s.ready.Load()
	// The commands may leave a program in the background that keeps the output open. So the test
	// reads it from a pipe of its own, and does not wait for its end.
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(&term.text, r) })
	t.Cleanup(func() {
		_ = r.Close()
		reading.Wait()
	})
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w, w, &syscall.SysProcAttr{Setpgid: true}
	term.Process = testenv.Spawn(t, cmd)
	t.Cleanup(func() {
		if term.Running() {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
	})
	s.all = append(s.all, term)
	testenv.Eventually(t, func() error {
		if !term.Running() || s.ready.Load() > before && !toTheEnd ||
			subscribed.MatchString(term.text.String()) {
			return nil
		}
		return fmt.Errorf("the commands do not end:\n%s", &term.text)
	})
	return term
}

// debugging finds the lines that a client prints because of the flag -d, which the tests add.
var debugging = regexp.MustCompile(`(?m)^(Client|Subscribed) .*\n`)

// shows reports whether a terminal shows lines that match a pattern.
func (s *screen) shows(pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(s.all, func(term *terminal) bool {
		return pattern.MatchString(debugging.ReplaceAllString(term.text.String(), ""))
	})
}

// String returns what all terminals show.
func (s *screen) String() string {
	var out bytes.Buffer
	for _, term := range s.all {
		out.WriteString("--- terminal ---\n")
		out.WriteString(term.text.String())
	}
	return out.String()
}
