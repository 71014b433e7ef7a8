//go:build e2e

package integration_test

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestUserAddShowsARefusalAndThenTheFirstMessage(t *testing.T) {
	t.Parallel()
	s := start(t, "auth_ban_delay 0")
	adding := clitest.Run(t, "user", "add", "kitchen", "--wait", "10m", "-c", s.conf)
	password := regexp.MustCompile(`\w+$`).FindString(adding.Await("shown only now: \\w+$"))
	adding.Await("^Waiting for a message to kitchen/#")
	publish := []string{"-u", "kitchen", "-t", "kitchen/state", "-m", "21.5", "-q", "1", "-P"}
	clitest.Unio(append(append([]string{"pub", "-p", s.port}, publish...), "wrong")...)
	adding.Await("^kitchen was refused: .*password")
	s.run("pub", append(publish, password)...)
	adding.Await("^The first message has arrived .*kitchen/state 21.5$")
	shows(t, s.ask("user", "list"), `^kitchen +\(console\)$`)
}

func TestUserAddSaysWhatIsWrong(t *testing.T) {
	t.Parallel()
	s := start(t)
	shows(t, s.fail(exit.Invalid, "user", "add", "a", "--for", "c64", "-c", s.conf), "esphome")
	shows(t, s.fail(exit.Failure, "user", "add", "a;b", "-c", s.conf), "expected a name such as")
	s.connect("old", "-u", "legacy")
	shows(t, s.fail(exit.Failure, "user", "add", "a", "-c", s.conf), `"legacy".*--force`)
	shows(t, s.ask("user", "add", "a", "--force", "--json"), `"password":"\w{20}"`)
}

func TestUserPasswdAndRemoveFindThePlaceOfAName(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := testenv.WriteFile(t, dir+"/passwords", "filed:"+servertest.SecretHash+"\n")
	security := testenv.WriteFile(t, dir+"/security.json",
		`{"defaultACLAccess": {"subscribe": true}, "clients": [{"username": "dynamic"}]}`)
	s := startWithStore(t, "auth_ban_delay 0", "password_file "+file,
		"plugin mosquitto_dynamic_security.so", "plugin_opt_config_file "+security)
	s.ask("user", "add", "kitchen", "--topic", "#", "--json")
	for name, place := range map[string]string{
		"kitchen": "the console", "filed": file, "dynamic": "dynamic security",
	} {
		setting := exec.Command(clitest.Binary, "user", "passwd", name, "-c", s.conf)
		setting.Stdin = strings.NewReader("another\n")
		out, err := setting.CombinedOutput()
		if err != nil || string(out) != name+": has a new password in "+place+"\n" {
			t.Fatalf("got %q, %v", out, err)
		}
		s.connect("of-"+name, "-u", name, "-P", "another")
		shows(t, s.ask("user", "remove", name), "removed from "+regexp.QuoteMeta(place))
		s.log.Await("Client of-" + name + " .*disconnected")
		s.fail(int(mqtt.NotAuthorized), "pub", "-V", "5", "-p", s.port, "-u", name, "-P", "another",
			"-t", "a", "-n")
		shows(t, s.fail(exit.Failure, "user", "remove", name, "-c", s.conf), "has no user")
	}
	shows(t, s.fail(exit.Failure, "passwd", "-D", file, "kitchen"), "unio user remove")
}
