//go:build e2e

package integration_test

import (
	"regexp"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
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
