package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTheLogOnATerminalIsForPeople(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	listener := fmt.Sprintf("listener %d 127.0.0.1", port)
	const warns = "log_dest dlt" // not available yet; the broker uses standard error
	time := `2\d\d\d-\d\d-\d\d \d\d:\d\d:\d\d: `
	c := clitest.OnTerminal(t, "-c", clitest.File(t, listener, "allow_anonymous true", warns))
	c.Await(`-t "#" -v` + "\r\n")
	for _, want := range []string{
		`(?m)^` + time + `unio version 1.2.3-test running\r$`,
		`(?m)^\x1b\[33m` + time + `Warning: .*\x1b\[0m\r$`,
		fmt.Sprintf(`(?m)^%sClients can connect to 127\.0\.0\.1:%d\.\r$`, time, port),
		fmt.Sprintf(`unio sub -p %d -t "#" -v`, port),
	} {
		if !regexp.MustCompile(want).Match(c.Shown) {
			t.Errorf("no %s in:\n%s", want, c.Shown)
		}
	}
}

func TestATerminalShowsTheTimeThatTheConfigurationAsksFor(t *testing.T) {
	t.Parallel()
	listener := fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t))
	c := clitest.OnTerminal(t, "-c", clitest.File(t, listener, "log_timestamp_format year %Y"))
	c.Await("running\r\n")
	if !strings.HasPrefix(string(c.Shown), "year 2") {
		t.Errorf("the terminal shows:\n%s", c.Shown)
	}
}

func TestTheJournalSaysHowToConnect(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	cmd := exec.Command(clitest.Binary, "-p", fmt.Sprint(port))
	cmd.Env = append(os.Environ(), "JOURNAL_STREAM=8:1") // systemd sets it
	p := clitest.Launch(t, cmd)
	p.Await(fmt.Sprintf(`Clients can connect to 127\.0\.0\.1:%d\.$`, port))
	p.Terminate()
}

// Programs parse the log in files and pipes, so its lines have Mosquitto's format.
func TestTheLogInAPipeIsForPrograms(t *testing.T) {
	t.Parallel()
	p := clitest.Run(t, "-p", fmt.Sprint(testenv.FreePort(t)))
	p.Await("running$")
	p.Terminate()
	line := regexp.MustCompile(`^\d{10}: [^\x1b]*\n?$`)
	for text := range strings.Lines(p.Text()) {
		if !line.MatchString(text) || strings.Contains(text, "Clients can connect") {
			t.Errorf("the log has %q", text)
		}
	}
}

func TestTheLogInAPipeNamesTheConsoleWithoutASecret(t *testing.T) {
	t.Parallel()
	p := clitest.Run(t, "-c", clitest.File(t,
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
		fmt.Sprintf("admin_listener %d 127.0.0.1", testenv.FreePort(t))))
	p.Await(`^\d+: The web console is at http://127\.0\.0\.1:\d+/?\. ` +
		`Next, run '\S+ console -c \S+' for a login link\.$`)
	p.Terminate()
}

func TestWithoutArgumentsATerminalGoesOnWithTheBrokerOfTheFolder(t *testing.T) {
	t.Chdir(t.TempDir())
	port := testenv.FreePort(t)
	testenv.WriteFile(t, "unio.conf",
		fmt.Sprintf("listener %d 127.0.0.1\nuser root\nadmin_listener off", port))
	c := clitest.OnTerminal(t)
	c.Await("unio goes on with ")
	c.Await(fmt.Sprintf("Clients can connect to 127.0.0.1:%d.", port))
}

func TestTheSetupLinkHasALineOfItsOwn(t *testing.T) {
	t.Parallel()
	c := clitest.OnTerminal(t, "-c", clitest.File(t,
		fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
		fmt.Sprintf("admin_listener %d 127.0.0.1", testenv.FreePort(t))))
	c.Await("open this link within an hour:\r\n\r\n  http://127.0.0.1:")
}
