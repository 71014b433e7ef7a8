//go:build e2e

package integration_test

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// typed runs a command with a line on its standard input, and returns what it prints.
func (s *site) typed(status int, line string, args ...string) string {
	s.t.Helper()
	cmd := clitest.Command(s.t, "", append(args, "-c", s.conf)...)
	cmd.Stdin = strings.NewReader(line + "\n")
	out, err := cmd.CombinedOutput()
	if got := cmd.ProcessState.ExitCode(); got != status {
		s.t.Errorf("%q: status %d, want %d: %v\n%s", args, got, status, err, out)
	}
	return string(out)
}

func TestSetupPrintsALinkForABrowser(t *testing.T) {
	t.Parallel()
	s := start(t)
	link := s.ask("admin", "setup")
	shows(t, link, `^http://127.0.0.1:`+s.admin+`/#/setup/[A-Z0-9]{20,}$`)
	_, token, _ := strings.Cut(strings.TrimSpace(link), "#/setup/")
	answer, err := http.Post("http://127.0.0.1:"+s.admin+"/api/v1/setup", "application/json",
		strings.NewReader(`{"token":"`+token+`","name":"ann","password":"longenough"}`))
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		t.Errorf("the link is answered by %s", answer.Status)
	}
	shows(t, s.ask("admin", "user", "list"), `^NAME +ROLE +SINCE$`, `^ann +admin +2`)
}

func TestTheFirstConsoleLinkLeavesNoRefusalInTheAudit(t *testing.T) {
	t.Parallel()
	audit := filepath.Join(t.TempDir(), "audit")
	s := start(t, "audit_log "+audit)
	s.typed(0, "longenough", "admin", "user", "add", "vic", "--role", "viewer")
	shows(t, s.typed(0, "", "console"), `/#/setup/\w+$`)
	s.typed(0, "longenough", "admin", "user", "add", "ann", "--role", "admin")
	shows(t, s.typed(0, "", "console"), `/#/login/\w+$`)
	var records string
	testenv.Until(t, "the login link is recorded", func() bool {
		text, _ := os.ReadFile(audit) // The broker may not have created it yet.
		records = string(text)
		return strings.Count(records, `"user":"ann"`) == 2
	})
	if strings.Contains(records, `"status":404`) {
		t.Errorf("the audit log has a refusal:\n%s", records)
	}
}

func TestOperatorsAreManagedFromATerminal(t *testing.T) {
	t.Parallel()
	s := start(t)
	shows(t, s.typed(exit.Failure, "short", "admin", "user", "add", "joe"), `password: .* 8`)
	s.typed(exit.OK, "long enough", "admin", "user", "add", "joe")
	shows(t, s.typed(exit.Failure, "long enough", "admin", "user", "add", "joe"), `name is taken`)
	s.ask("admin", "user", "change", "joe", "--role", "operator")
	s.typed(exit.OK, "quite another", "admin", "user", "change", "joe")
	shows(t, s.ask("admin", "user", "list"), `^joe +operator`)
	shows(t, s.fail(exit.Failure, "admin", "user", "delete", "eve", "joe", "-c", s.conf),
		`^joe: deleted$`, `^eve: there is no such user`)
	shows(t, s.fail(exit.Invalid, "admin", "user"), `(?s)viewer.*unio admin user`)
	shows(t, s.fail(exit.Invalid, "admin", "users"), `unknown command "users"`)
}

func TestAKeyIsPrintedOnceAndOpensTheBrokerFromElsewhere(t *testing.T) {
	s := startWithStore(t)
	secret := strings.TrimSpace(s.ask("admin", "key", "add", "laptop", "--days", "30"))
	t.Setenv("UNIO_KEY", secret)
	url := "http://127.0.0.1:" + s.admin
	s.fail(exit.OK, "clients", "--url", url)
	shows(t, s.fail(exit.Failure, "kick", "a", "--url", url), `it requires the scope clients:act`)
	shows(t, s.fail(exit.Failure, "admin", "user", "list", "--url", url), `without --url$`)
	status, out, errs := clitest.Unio("clients", "-c", s.conf)
	if status != exit.OK || out != "None.\n" {
		t.Errorf("over the socket: status %d\n%s", status, out)
	}
	shows(t, errs, `UNIO_KEY is ignored without --url`)
	t.Setenv("UNIO_KEY", "")
	list := s.ask("admin", "key", "list")
	shows(t, list, `^ID +NAME +OWNER +SINCE +ENDS +SCOPES$`, `^\w+ +laptop .* clients:read$`)
	if strings.Contains(list, secret) {
		t.Errorf("the list has the secret:\n%s", list)
	}
	var k struct{ ID string }
	if err := json.Unmarshal([]byte(s.ask("admin", "key", "list", "--json")), &k); err != nil {
		t.Fatal(err)
	}
	s.ask("admin", "key", "delete", k.ID)
	t.Setenv("UNIO_KEY", secret)
	shows(t, s.fail(exit.Failure, "clients", "--url", url), `rejected the API key`)
}

func TestCommandsReachTheSocketThatIsNamedBesideOff(t *testing.T) {
	t.Parallel()
	start(t, "admin_listener off").ask("clients")
}
