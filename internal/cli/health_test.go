package cli_test

import (
	"fmt"
	"net"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestHealthTellsWhetherTheBrokerAnswers(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	file := clitest.File(t, fmt.Sprintf("listener %d 127.0.0.1", port), // nobody may connect
		"user root", "admin_listener 0 "+filepath.Join(t.TempDir(), "s"))
	status, _, errs := clitest.Unio("health", "-c", file)
	if status != 1 || errs == "" {
		t.Errorf("without a broker: status %d, %q", status, errs)
	}
	p := clitest.Run(t, "-c", file)
	p.Await("running$")
	clitest.ExpectRun(t, 0, "", "", "health", "-c", file)
	clitest.ExpectRun(t, 0, "", "", "health", "--ready", "-c", file)
	p.Terminate()
}

func TestHealthConnectsToAListenerWithoutMQTT(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	file := clitest.File(t, fmt.Sprintf("listener %d", l.Addr().(*net.TCPAddr).Port),
		"protocol websockets")
	clitest.ExpectRun(t, 0, "", "", "health", "-c", file)
}
