package cli_test

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
)

func TestAPIDFileOnAFullDiskIsAWarningWithItsRemedy(t *testing.T) {
	t.Parallel()
	socket := "listener 0 " + filepath.Join(openFolder(t), "socket")
	p := clitest.Run(t, "-c", clitest.File(t, "user root", socket, "pid_file /dev/full"))
	p.Await("Warning: pid_file: write /dev/full: no space left on device; free some space")
	p.Await(" running")
	p.Terminate()
}

func TestTheLimitOfOpenFilesMustLeaveRoomForClients(t *testing.T) {
	t.Parallel()
	dir := openFolder(t)
	conf := clitest.File(t, "user root", "listener 0 "+filepath.Join(dir, "socket"),
		"admin_listener off", "persistence true", "persistence_location "+dir)
	limited := func(n string) *clitest.Process {
		return clitest.Launch(t, exec.Command("sh", "-c",
			"ulimit -n "+n+` && GOMAXPROCS=2 exec "$@"`, "sh", clitest.Binary, "-c", conf))
	}
	p := limited("32")
	if status := p.Status(); status != exit.Failure {
		t.Errorf("status %d", status)
	}
	p.Await("leaves no room for clients; expected 1024 or more. Raise the limit")
	p = limited("128")
	p.Await("The limit of 128 open files leaves room for about 5")
	p.Await(" running")
	p.Terminate()
}
