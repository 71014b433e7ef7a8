//go:build e2e && unix

package guides

import (
	"bytes"
	"net"
	"os"
	"os/exec"
	"regexp"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testenv"
)

// screen is the output of all terminals of a guide.
type screen struct {
	mu    sync.Mutex
	all   []*terminal
	ready int           // how many brokers have said that they accept clients
	grown chan struct{} // closed and replaced for each change
}

// newScreen returns a screen without terminals. Brokers say at the socket notify that they accept
// clients, as they say it to systemd.
func newScreen(t *testing.T, notify string) *screen {
	t.Helper()
	s := &screen{grown: make(chan struct{})}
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
				s.change(func() { s.ready++ })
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
	cmd    *exec.Cmd
	screen *screen
	text   []byte // guarded by screen.mu, as the next two
	ended  bool
	err    error // of a shell that has ended
}

// change runs f, which changes a terminal, and wakes who waits for a change.
func (s *screen) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	close(s.grown)
	s.grown = make(chan struct{})
}

// until waits until a condition is true for the terminals. It reports whether it became true.
func (s *screen) until(condition func() bool) bool {
	late := time.NewTimer(testenv.Patience)
	defer late.Stop()
	for {
		s.mu.Lock()
		done, grown := condition(), s.grown
		s.mu.Unlock()
		if done {
			return true
		}
		select {
		case <-grown:
		case <-late.C:
			return false
		}
	}
}

// Write implements io.Writer.
func (t *terminal) Write(p []byte) (int, error) {
	t.screen.change(func() { t.text = append(t.text, p...) })
	return len(p), nil
}

// failure returns the error of commands that have failed. It returns nil while they run.
func (t *terminal) failure() error {
	t.screen.mu.Lock()
	defer t.screen.mu.Unlock()
	return t.err
}

// subscribed finds the line with which a client says that it has subscribed.
var subscribed = regexp.MustCompile(`(?m)^Subscribed `)

// open runs commands in a new terminal. It returns when they have ended, when a client has
// subscribed or, unless toTheEnd is true, when a broker accepts clients.
func (s *screen) open(t *testing.T, cmd *exec.Cmd, toTheEnd bool) *terminal {
	t.Helper()
	term := &terminal{cmd: cmd, screen: s}
	s.mu.Lock()
	before := s.ready
	s.mu.Unlock()
	// The commands may leave a program in the background that keeps the output open. So the test
	// reads it from a pipe of its own, and does not wait for its end.
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w, w, &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	_ = w.Close()
	if err != nil {
		t.Fatal(err)
	}
	read := make(chan struct{})
	go func() {
		defer close(read)
		buf := make([]byte, 4096)
		for {
			n, err := r.Read(buf)
			_, _ = term.Write(buf[:n])
			if err != nil {
				return
			}
		}
	}()
	go func() {
		err := cmd.Wait()
		s.change(func() { term.ended, term.err = true, err })
	}()
	t.Cleanup(func() {
		s.mu.Lock()
		ended := term.ended
		s.mu.Unlock()
		if !ended {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			s.until(func() bool { return term.ended })
		}
		_ = r.Close()
		<-read
	})
	s.all = append(s.all, term)
	if !s.until(func() bool {
		return term.ended || s.ready > before && !toTheEnd || subscribed.Match(term.text)
	}) {
		t.Fatalf("the commands do not end:\n%s", term.text)
	}
	return term
}

// debugging finds the lines that a client prints because of the flag -d, which the tests add.
var debugging = regexp.MustCompile(`(?m)^(Client|Subscribed) .*\n`)

// shows waits until a terminal shows lines that match a pattern.
func (s *screen) shows(pattern *regexp.Regexp) bool {
	return s.until(func() bool {
		for _, term := range s.all {
			if pattern.Match(debugging.ReplaceAll(term.text, nil)) {
				return true
			}
		}
		return false
	})
}

// String returns what all terminals show.
func (s *screen) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out bytes.Buffer
	for _, term := range s.all {
		out.WriteString("--- terminal ---\n")
		out.Write(term.text)
	}
	return out.String()
}
