//go:build unix

package cli_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// awaitOutput runs a command until a line of its output matches a pattern.
func awaitOutput(t *testing.T, pattern string, args ...string) {
	t.Helper()
	testenv.Eventually(t, func() error {
		out := succeed(t, args...)
		if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			return fmt.Errorf("%q: no %s in\n%s", args, pattern, out)
		}
		return nil
	})
}

func TestFlowsAndRulesAreListed(t *testing.T) {
	t.Parallel()
	conf := startSample(t).File()
	awaitOutput(t, `^hot +plant/# +running +1 +0 +0 +0 +0 +-$`, "flow", "list", "-c", conf)
	awaitOutput(t, `^None\.$`, "flow", "list", "--tenant", "acme", "-c", conf)
	awaitOutput(t, `\AFILE +LINE +RULE\n\S+/acl +2 +topic readwrite #\n\z`,
		"rules", "list", "-c", conf)
}

func TestCertListGoesOnAfterAFileThatItCannotRead(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	succeed(t, "cert", "server", "broker.lan", "192.0.2.1", "-d", dir)
	succeed(t, "cert", "client", "lamp", "-d", dir)
	testenv.WriteFile(t, filepath.Join(dir, "bad.crt"), "text")
	status, out, errs := clitest.Unio("cert", "list", "-d", dir)
	want := regexp.MustCompile(`\nbroker.lan +server +\S+ +broker.lan, .*192.0.2.1.*\n` +
		`ca +ca +\S+ +Unio authority.*\nlamp +client +\S+ +lamp\n$`)
	if status != exit.Failure || !want.MatchString(out) || !strings.Contains(errs, "bad.crt") {
		t.Errorf("status %d\n%s%s", status, out, errs)
	}
}

func TestListStaysTheNameOfAClientOrATopic(t *testing.T) {
	t.Parallel()
	n := clitest.StartNode(t, "allow_anonymous true", "admin_listener off", "persistence true",
		"persistence_location DIR/")
	clitest.ExpectRun(t, exit.OK, "None.\n", "", "clients", "list", "-c", n.File())
	succeed(t, "pub", "-h", "127.0.0.1", "-p", strconv.Itoa(n.Port), "-i", "list", "-c", "-q", "1",
		"-r", "-t", "list", "-m", "x")
	for command, want := range map[string]string{
		"clients": `{"client":{`, "retained": `"topic":"list"`, "ban": `"client":"list"`,
	} {
		status, out, errs := clitest.Unio(command, "--json", "-c", n.File(), "list")
		hint := "To list, run 'unio " + command + "'."
		if status != exit.OK || !strings.Contains(out, want) || !strings.Contains(errs, hint) {
			t.Errorf("%s list: status %d\n%s%s", command, status, out, errs)
		}
		_, out, errs = clitest.Unio(command, "--json", "-c", n.File(), "--", "list")
		if !strings.Contains(out, want) || errs != "" {
			t.Errorf("%s -- list:\n%s%s", command, out, errs)
		}
	}
}

func TestMigrateTakesItsFileAsAFlag(t *testing.T) {
	t.Parallel()
	conf, to := clitest.File(t, "listener 0 /nowhere/mqtt"), filepath.Join(t.TempDir(), "new")
	status, out, errs := clitest.Unio("migrate", "--check", "--to", to, conf)
	clitest.ExpectRun(t, status, out, errs, "migrate", "--check", "--to", to, "--config", conf)
	clitest.ExpectRun(t, exit.Invalid, "",
		"Error: expected only one of -c, --from and FILE\nSee 'unio migrate --help'.\n",
		"migrate", "--check", "-c", conf, conf)
}
