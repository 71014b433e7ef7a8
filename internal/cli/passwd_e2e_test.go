//go:build e2e && unix

package cli_test

import (
	"os"
	osuser "os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestFilesOfMosquittoPasswdAreRead(t *testing.T) {
	t.Parallel()
	tool := testenv.Program(t, "mosquitto_passwd", "mosquitto")
	file := filepath.Join(t.TempDir(), "passwd")
	theirs := func(args ...string) {
		t.Helper()
		if out, err := testenv.Command(t, tool, args...).CombinedOutput(); err != nil {
			t.Fatalf("mosquitto_passwd %q: %v\n%s", args, err, out)
		}
	}
	theirs("-c", "-b", file, "joe", "óne")
	theirs("-H", "sha512", "-b", file, "anne", "two")
	theirs("-H", "sha512-pbkdf2", "-b", file, "bob", "three")
	accepts(t, file, map[string]string{"joe": "óne", "anne": "two", "bob": "three"})
	// mosquitto_passwd can also change a file that unio passwd has created.
	if status, _, errs := unioPasswd("-b", file, "eve", "four"); status != exit.OK {
		t.Fatal(errs)
	}
	theirs("-D", file, "anne")
	theirs("-b", file, "joe", "five")
	accepts(t, file, map[string]string{"joe": "five", "bob": "three", "eve": "four"})
}

func TestMosquittoAcceptsFilesOfPasswd(t *testing.T) {
	t.Parallel()
	mosquitto := testenv.Program(t, "mosquitto", "mosquitto")
	pub := testenv.Program(t, "mosquitto_pub", "mosquitto-clients")
	dir := openFolder(t) // t.TempDir may be too long for a socket
	file, socket := filepath.Join(dir, "passwd"), filepath.Join(dir, "socket")
	for user, hash := range map[string]string{"joe": "sha512-pbkdf2", "anne": "sha512"} {
		args := []string{"-H", hash, "-b", file, user, user + "'s pässword"}
		if _, err := os.Stat(file); err != nil {
			args = append([]string{"-c"}, args...)
		}
		if status, _, errs := unioPasswd(args...); status != exit.OK {
			t.Fatal(errs)
		}
	}
	testenv.Mosquitto(t, mosquitto, "listener 0 "+socket, "password_file "+file)
	for _, c := range []struct {
		user, password string
		want           bool
	}{
		{"joe", "joe's pässword", true},
		{"anne", "anne's pässword", true},
		{"joe", "anne's pässword", false},
		{"anne", "", false},
	} {
		out, err := testenv.Command(t, pub, "--unix", socket, "-u", c.user, "-P", c.password,
			"-t", "t", "-m", "m", "-q", "1").CombinedOutput()
		if (err == nil) != c.want {
			t.Errorf("user %s, password %q: %v\n%s", c.user, c.password, err, out)
		}
	}
}

func TestTheBrokerCanReadAFileThatRootCreates(t *testing.T) {
	t.Parallel()
	testenv.Root(t)
	stat := func(path string) (uid, gid uint32, mode os.FileMode) {
		t.Helper()
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		s := info.Sys().(*syscall.Stat_t)
		return s.Uid, s.Gid, info.Mode().Perm()
	}
	dir := t.TempDir()
	plain, shared := filepath.Join(dir, "passwd"), filepath.Join(dir, "shared", "passwd")
	const group = 65533
	err := os.Mkdir(filepath.Dir(shared), 0o750)
	if err == nil {
		err = os.Chown(filepath.Dir(shared), 0, group)
	}
	if err == nil {
		err = os.Chmod(filepath.Dir(shared), 0o750|os.ModeSetgid)
	}
	if err != nil {
		t.Fatal(err)
	}
	if status, _, errs := unioPasswd("-b", "-c", shared, "ann", "x"); status != 0 || errs != "" {
		t.Errorf("status %d, %s", status, errs)
	}
	if uid, gid, mode := stat(shared); uid != 0 || gid != group || mode != 0o640 {
		t.Errorf("in a folder with a group: %d:%d, %o", uid, gid, mode)
	}

	status, _, errs := unioPasswd("-b", "-c", plain, "ann", "x")
	uid, _, mode := stat(plain)
	if u, err := osuser.Lookup("mosquitto"); err != nil {
		if status != 0 || uid != 0 || !strings.Contains(errs, "chown USER "+plain) {
			t.Errorf("without a user mosquitto: status %d, owner %d, %q", status, uid, errs)
		}
	} else if status != 0 || strconv.Itoa(int(uid)) != u.Uid || mode != 0o600 || errs != "" {
		t.Errorf("status %d, owner %d, mode %o, %q", status, uid, mode, errs)
	}
	if err := os.Chown(plain, 65532, group); err != nil {
		t.Fatal(err)
	}
	chmod(t, plain, 0o440)
	unioPasswd("-b", plain, "joe", "x")
	if uid, gid, mode := stat(plain); uid != 65532 || gid != group || mode != 0o440 {
		t.Errorf("an existing file: %d:%d, %o", uid, gid, mode)
	}
}
