//go:build unix

package cli_test

import (
	"fmt"
	"os"
	osuser "os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// These tests check what the broker does as root, and what it may no longer do after it has changed
// its user. If the tests do not run as root, the broker keeps its user, and the tests expect less.

func isRoot() bool { return os.Geteuid() == 0 }

// nobody returns the ids of the user nobody.
func nobody(t *testing.T) (uid, gid int) {
	t.Helper()
	u, err := osuser.Lookup("nobody")
	if err != nil {
		t.Fatal(err)
	}
	if uid, err = strconv.Atoi(u.Uid); err != nil {
		t.Fatal(err)
	}
	if gid, err = strconv.Atoi(u.Gid); err != nil {
		t.Fatal(err)
	}
	return uid, gid
}

// openFolder returns a new folder that every user may enter. It is removed at the end of the test.
func openFolder(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "unio") // other users may not enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = os.Chmod(dir, 0o700) // so that its files can be removed
		_ = os.RemoveAll(dir)
	})
	chmod(t, dir, 0o755)
	return dir
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}

// chown changes the owner of a file, if the tests run as root.
func chown(t *testing.T, path string, uid, gid int) {
	t.Helper()
	if !isRoot() {
		return
	}
	if err := os.Lchown(path, uid, gid); err != nil {
		t.Fatal(err)
	}
}

// write writes a file that every user may read.
func write(t *testing.T, path string, lines ...string) {
	t.Helper()
	rewrite(t, path, lines...)
	chmod(t, path, 0o644)
}

// statOf returns the owner and the other attributes of a file.
func statOf(t *testing.T, path string) *syscall.Stat_t {
	t.Helper()
	info, err := os.Lstat(path)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t)
}

func contentOf(t *testing.T, path string) string {
	t.Helper()
	return string(testenv.ReadFile(t, path))
}

// asNobody runs unio and returns its output. If the tests run as root, it runs unio as the user
// nobody.
func asNobody(t *testing.T, args ...string) string {
	t.Helper()
	uid, gid := nobody(t)
	cmd := testenv.Command(t, clitest.Binary, args...)
	if isRoot() {
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)},
		}
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

// After "chown mosquitto FILE" the file still has the group root. The broker's user may not give a
// new file to that group, but must still be able to save the file.
func TestAFileWithAGroupOfRootIsSaved(t *testing.T) {
	t.Parallel()
	uid, gid := nobody(t)
	dir, port := openFolder(t), testenv.FreePort(t)
	chown(t, dir, uid, gid)
	path, passwords := filepath.Join(dir, "dynamic-security.json"), filepath.Join(dir, "passwd")
	asNobody(t, "ctrl", "dynsec", "init", path, "admin", "secret")
	asNobody(t, "passwd", "-H", "sha512", "-c", "-b", passwords, "joe", "JOE")
	rootsGroup := func() {
		t.Helper()
		for _, f := range []string{path, passwords} {
			chown(t, f, uid, 0)
			chmod(t, f, 0o660)
		}
	}
	rootsGroup()
	p := clitest.Run(t, "-c", clitest.File(t, "user nobody",
		fmt.Sprintf("listener %d 127.0.0.1", port), "plugin mosquitto_dynamic_security",
		"plugin_opt_config_file "+path))
	p.Await("running$")
	clitest.ExpectRun(t, 0, "", clitest.PlainWarning, "ctrl", "-p", strconv.Itoa(port), "-h",
		"127.0.0.1", "-u", "admin", "-P", "secret", "dynsec", "createRole", "online")
	p.Terminate()
	rootsGroup()
	asNobody(t, "ctrl", "-f", path, "dynsec", "createRole", "offline")
	asNobody(t, "passwd", "-H", "sha512", "-b", passwords, "ann", "ANN")
	for f, words := range map[string][]string{
		path: {`"online"`, `"offline"`}, passwords: {"joe:", "ann:"},
	} {
		for _, word := range words {
			if !strings.Contains(contentOf(t, f), word) {
				t.Errorf("%s has no %s", f, word)
			}
		}
		if s := statOf(t, f); isRoot() && int(s.Uid) != uid || s.Mode&0o777 != 0o660 {
			t.Errorf("%s is %d's, mode %o", f, s.Uid, s.Mode)
		}
	}
}

// The folder does not belong to the user, so the user can write the file, but cannot replace it by
// a new one.
func TestAFileInAFolderOfRootIsSaved(t *testing.T) {
	t.Parallel()
	uid, _ := nobody(t)
	dir := openFolder(t)
	passwords := filepath.Join(dir, "passwd")
	write(t, passwords)
	chown(t, passwords, uid, 0)
	chmod(t, dir, 0o555)
	asNobody(t, "passwd", "-H", "sha512", "-b", passwords, "joe", "JOE")
	if !strings.Contains(contentOf(t, passwords), "joe:$6$") {
		t.Errorf("the file has %q", contentOf(t, passwords))
	}
}
