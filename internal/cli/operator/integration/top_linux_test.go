//go:build e2e

package integration_test

import (
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestTopShowsTheBrokerUntilTheUserQuits(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.connect("here")
	c := clitest.OnTerminal(t, "top", "-c", s.conf, "-d", "0.1")
	c.Await("1 connected, 0 offline")
	c.Await("here")
	c.Enter("\x1b[C") // the arrow sorts by the next column
	c.Await("\x1b[1;7mOUT/S")
	c.Enter("<r")
	c.Await("\x1b[1;7mIN/S")
	s.log.Terminate()
	c.Await("the broker is not responding")
	c.Enter("q")
	restored(t, c)
}

func TestATerminalIsRestoredIfTopIsTerminated(t *testing.T) {
	t.Parallel()
	s := start(t)
	c := clitest.OnTerminal(t, "top", "-c", s.conf)
	c.Await("0 connected")
	if err := c.Cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	restored(t, c)
}

// restored waits until the command has ended, and checks that the shell can go on.
func restored(t *testing.T, c *clitest.Terminal) {
	t.Helper()
	const leave = "\x1b[?7h\x1b[?25h\x1b[?1049l"
	c.Await(leave)
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
	if !c.Echoes() || !strings.HasSuffix(string(c.Shown), leave) {
		t.Errorf("the terminal is not as before; it shows %q", c.Shown)
	}
}
