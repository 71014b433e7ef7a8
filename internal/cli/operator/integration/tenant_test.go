//go:build e2e

package integration_test

import (
	"path/filepath"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestATenantFromItsCreationToItsDeletion(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(testenv.FreePort(t))
	s := startWithStore(t, "listener "+port+" 127.0.0.1", "tenant_from user:@")
	s.port = port
	shows(t, s.ask("tenant", "add", "acme", "other"), `^acme: created$`)
	password := testenv.WriteFile(t, filepath.Join(t.TempDir(), "password"), "secret\n")
	set := clitest.Command(t, password, "tenant", "user", "set", "acme", "ann", "-c", s.conf)
	if out, err := set.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.fail(exit.Failure, "tenant", "user", "delete", "acme", "..", "-c", s.conf)
	shows(t, s.ask("tenant", "user", "list", "acme"), `^ann$`)
	publish := []string{"-u", "ann@acme", "-P", "secret", "-q", "1", "-t", "a", "-m", "12345"}
	s.run("pub", append(publish, "-i", "pump", "-c")...)
	shows(t, s.ask("clients", "pump@acme"), `^pump \(\$tenant/acme/\)$`)
	shows(t, s.fail(exit.Failure, "clients", "pump@other", "-c", s.conf), `"pump@other"`)
	shows(t, s.fail(exit.Failure, "kick", "pump@acme", "-c", s.conf),
		`--mount-point '\$tenant/acme/'`)
	shows(t, s.ask("tenant", "usage", "acme"), `^acme +\S+ 00:00 +\S+ +1 +1 +5 +0 `)
	shows(t, s.ask("tenant", "usage", "--csv"), `^tenant,time,`, `^acme,[^,]+,[^,]+,1,1,5,0,`)

	file := testenv.WriteFile(t, filepath.Join(t.TempDir(), "rules"), "deny write topic=a\n")
	s.ask("tenant", "rules", "acme", file)
	shows(t, s.ask("tenant", "rules", "acme"), `^deny write topic=a$`)
	shows(t, s.fail(exit.Failure, "tenant", "limits", "acme", file, "-c", s.conf),
		`:1: expected only limit`)
	shows(t, s.fail(exit.Failure, "explain", "--socket", s.socket, "--listener", "127.0.0.1:"+port,
		"--user", "ann", "--tenant", "acme", "publish", "a"), `\(rules of acme\):1`)

	s.ask("tenant", "suspend", "acme")
	shows(t, s.ask("tenant", "list"), `^acme +suspended +tenant `, `^other +active `)
	s.fail(5, append([]string{"pub", "-p", port}, publish...)...)
	s.fail(exit.Invalid, "tenant", "delete", "acme", "-c", s.conf)
	s.ask("tenant", "delete", "--yes", "acme")
	testenv.Until(t, "it is gone",
		func() bool { return s.ask("tenant", "list", "ac") == "None.\n" })
}
