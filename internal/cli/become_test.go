//go:build e2e && linux

package cli_test

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestPUIDAloneGivesUpRootsGroups(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	uid, gid := nobody(t)
	for puid, want := range map[int]int{54321: 54321, uid: gid} {
		cmd := exec.Command(clitest.Binary, "-p", strconv.Itoa(testenv.FreePort(t)))
		cmd.Env = append(os.Environ(), fmt.Sprintf("PUID=%d", puid))
		p := clitest.Launch(t, cmd)
		p.Await("running$")
		status := contentOf(t, fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
		for _, line := range []string{
			fmt.Sprintf("Uid:\t%[1]d\t%[1]d\t%[1]d\t%[1]d\n", puid),
			fmt.Sprintf("Gid:\t%[1]d\t%[1]d\t%[1]d\t%[1]d\n", want),
			fmt.Sprintf("Groups:\t%d", want),
		} {
			if !strings.Contains(status, line) {
				t.Errorf("PUID %d: no %q in\n%s", puid, line, status)
			}
		}
		p.Terminate()
	}
}

func TestMappedRootStaysRootUnlessAUserIsAskedFor(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	start := func(line string, env ...string) *clitest.Process {
		cmd := exec.Command(clitest.Binary, "-c",
			clitest.File(t, line, fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t))))
		cmd.Env = append(os.Environ(), env...)
		root := []syscall.SysProcIDMap{{Size: 1}}
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags: syscall.CLONE_NEWUSER, UidMappings: root, GidMappings: root,
		}
		return clitest.Launch(t, cmd)
	}
	p := start("")
	p.Await("Warning: .* not mapped in this user namespace")
	p.Await("running$")
	p.Terminate()
	for _, p := range []*clitest.Process{start("user mosquitto"), start("", "PUID=1883")} {
		if p.Status() == 0 || !strings.Contains(p.Text(), "change ") {
			t.Errorf("expected a failure to change the user:\n%s", p.Text())
		}
	}
}
