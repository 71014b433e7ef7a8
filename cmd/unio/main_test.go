package main

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestMain(m *testing.M) {
	version = "4.5.6" // as the linker does for a release
	os.Exit(clitest.MainWith(m, main))
}

func TestMainCarriesAMessageAndEndsCleanly(t *testing.T) {
	t.Parallel()
	port := strconv.Itoa(testenv.FreePort(t))
	broker := clitest.Run(t, "-p", port)
	broker.Await(`unio version 4\.5\.6 running$`)
	pub := testenv.Command(t, filepath.Join(clitest.Links(t), "mosquitto_pub"),
		"-p", port, "-t", "a", "-m", "hello", "-q", "1", "-r")
	if out, err := pub.CombinedOutput(); err != nil {
		t.Fatalf("mosquitto_pub: %v\n%s", err, out)
	}
	out, err := clitest.Command(t, "", "sub", "-p", port, "-t", "a", "-C", "1").Output()
	if err != nil || string(out) != "hello\n" {
		t.Errorf("sub prints %q, %v", out, err)
	}
	broker.Terminate()
}

func TestMainExitsWithTheStatusOfTheCommand(t *testing.T) {
	t.Parallel()
	p := clitest.Run(t, "frobnicate")
	p.Await("^Error: unknown command")
	if status := p.Status(); status != exit.Invalid {
		t.Errorf("status %d", status)
	}
}
