package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestPasswordIsNotShownOnATerminal(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "passwd")
	c := clitest.OnTerminal(t, "passwd", "-c", file, "joe")
	for _, prompt := range []string{"Password: ", "Reenter password: "} {
		c.Await(prompt)
		hidden(t, c)
		c.Enter("secret\n")
	}
	c.Await("Adding password for user joe\r\n")
	if err := c.Wait(); err != nil {
		t.Errorf("unio passwd: %v", err)
	}
	if strings.Contains(string(c.Shown), "secret") || !c.Echoes() {
		t.Errorf("the terminal shows %q, and what is typed from now on: %v", c.Shown, c.Echoes())
	}
	accepts(t, file, map[string]string{"joe": "secret"})
}

func TestInterruptedPasswordPromptRestoresTheTerminal(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "passwd")
	c := clitest.OnTerminal(t, "passwd", "-c", file, "joe")
	c.Await("Password: ")
	hidden(t, c)
	c.Enter("\x03") // Ctrl-C
	c.Await("ended by interrupt\r\n")
	if c.Status() != exit.Failure {
		t.Errorf("unio passwd ended with %v", c.Cmd.ProcessState)
	}
	if !c.Echoes() {
		t.Error("the terminal does not show what is typed")
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("the file is there")
	}
}

// hidden waits until the terminal hides what the user types. It must wait, because the program
// prints its prompt first.
func hidden(t *testing.T, c *clitest.Terminal) {
	t.Helper()
	testenv.Until(t, "the terminal hides what is typed", func() bool { return !c.Echoes() })
}
