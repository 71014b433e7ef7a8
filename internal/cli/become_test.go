//go:build e2e && linux

package cli_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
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

// brokerOfAnn returns the configuration and the store of a broker in the private folder of the
// user 54321.
func brokerOfAnn(t *testing.T, lines ...string) (conf, store string) {
	t.Helper()
	home := openFolder(t)
	conf, store = filepath.Join(home, "unio.conf"), filepath.Join(home, "mosquitto.db.unio")
	lines = append(lines, fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t)),
		"persistence true", "persistence_location "+home, "admin_listener off")
	testenv.WriteFile(t, conf, strings.Join(lines, "\n"))
	err := errors.Join(os.Chown(home, ann, ann), os.Chown(conf, ann, ann), os.Chmod(home, 0o700))
	if err != nil {
		t.Fatal(err)
	}
	return conf, store
}

const ann = 54321

func expectUser(t *testing.T, p *clitest.Process, uid int) {
	t.Helper()
	status := contentOf(t, fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	if !strings.Contains(status, fmt.Sprintf("Uid:\t%[1]d\t%[1]d\t%[1]d\t%[1]d\n", uid)) {
		t.Errorf("the broker is not wholly the user %d:\n%s", uid, status)
	}
}

func TestRootRunsABrokerAsTheUserWhoOwnsIt(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	conf, store := brokerOfAnn(t)
	for range 2 { // The first start creates the store.
		p := clitest.Run(t, "-c", conf)
		p.Await("running$")
		expectUser(t, p, ann)
		p.Terminate()
		if owner := clitest.Owner(t, store); owner != ann {
			t.Errorf("the store belongs to %d", owner)
		}
	}
}

func TestAStartThatFailsChangesNoOwner(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	conf, store := brokerOfAnn(t)
	failAsAnotherUser := func() {
		cmd := exec.Command(clitest.Binary, "-c", conf)
		cmd.Env = append(os.Environ(), "PUID=54322") // This user cannot enter the folder.
		p := clitest.Launch(t, cmd)
		if p.Status() == 0 || !strings.Contains(p.Text(), "No owner was changed") {
			t.Errorf("expected a failure:\n%s", p.Text())
		}
		all, _ := filepath.Glob(filepath.Join(store, "*"))
		for _, path := range append(all, store) {
			if owner := clitest.Owner(t, path); owner != ann {
				t.Errorf("%s belongs to %d", path, owner)
			}
		}
	}
	failAsAnotherUser()
	p := clitest.Run(t, "-c", conf)
	p.Await("running$")
	p.Terminate()
	failAsAnotherUser()
}

func TestABrokerThatWasGivenItsStoreCannotBeRootAgain(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	conf, store := brokerOfAnn(t)
	chmod(t, filepath.Dir(conf), 0o777)
	cmd := exec.Command(clitest.Binary, "-c", conf)
	cmd.Env = append(os.Environ(), "PUID=54322")
	p := clitest.Launch(t, cmd)
	p.Await("running$")
	expectUser(t, p, 54322)
	p.Terminate()
	if owner := clitest.Owner(t, store); owner != 54322 {
		t.Errorf("the store belongs to %d", owner)
	}
}

func TestUnderTheNameMosquittoTheOwnerOfTheFilesDoesNotCount(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	conf, store := brokerOfAnn(t)
	chmod(t, filepath.Dir(conf), 0o777)
	cmd := exec.Command(clitest.Binary, "-c", conf)
	cmd.Args[0] = "mosquitto"
	p := clitest.Launch(t, cmd)
	p.Await("running$")
	p.Terminate()
	if clitest.Owner(t, store) == ann {
		t.Error("it has run as the owner")
	}
}

func TestAContainerThatIsSetUpGoesOnAtItsNextStart(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	conf, _ := brokerOfAnn(t)
	cmd := exec.Command(clitest.Binary)
	cmd.Dir, cmd.Env = filepath.Dir(conf), append(os.Environ(), "UNIO_SETUP_HOST=192.0.2.7")
	// The namespace keeps the admin socket of root apart from those of other tests.
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	cmd.Path, cmd.Args = "/bin/sh",
		[]string{"sh", "-c", `mount -t tmpfs tmpfs /run && exec "$0"`, clitest.Binary}
	p := clitest.Launch(t, cmd)
	p.Await("running$")
	expectUser(t, p, ann)
	p.Terminate()
}

func TestAUsersDefaultFolderIsInTheHomeIfThatCanBeWritten(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	uid, gid := nobody(t)
	home, port := openFolder(t), strconv.Itoa(testenv.FreePort(t))
	start := func(env ...string) *clitest.Process {
		cmd := exec.Command(clitest.Binary, "-p", port)
		cmd.Dir, cmd.Env = home, append(env, "STATE_DIRECTORY=", "HOME="+home)
		cmd.Env = append(cmd.Env, "RUNTIME_DIRECTORY="+filepath.Join(home, "run"))
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)},
		}
		p := clitest.Launch(t, cmd)
		p.Await("running$")
		p.Terminate()
		return p
	}
	start().Await("the broker runs in memory.*permission denied")

	if err := os.Chown(home, uid, gid); err != nil {
		t.Fatal(err)
	}
	for parent, env := range map[string][]string{
		home + "/.local/state": nil, home + "/other": {"XDG_STATE_HOME=" + home + "/other"},
	} {
		if dir := dataFolder(start(env...)); dir != parent+"/unio/port-"+port {
			t.Errorf("with %q the data is in %s", env, dir)
		}
	}
}
