//go:build unix

package cli_test

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/scram"
	"github.com/uniomq/unio/internal/cli/exit"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// unioPasswd runs "unio passwd" in this process, without input.
func unioPasswd(args ...string) (status int, stdout, stderr string) {
	status, stdout, stderr = clitest.Unio(append([]string{"passwd"}, args...)...)
	return status, stdout, withoutOwner(stderr)
}

// withoutOwner removes a warning that root gets on a machine without a user for brokers.
func withoutOwner(stderr string) string {
	return regexp.MustCompile("(?m)^Warning: Only root can read .*\n").ReplaceAllString(stderr, "")
}

// typed runs "unio passwd" as a process with this input.
func typed(t *testing.T, input string, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	var out, errs bytes.Buffer
	cmd := clitest.Command(t, "", append([]string{"passwd"}, args...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &errs
	var exit *exec.ExitError
	if err := cmd.Run(); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), out.String(), withoutOwner(errs.String())
}

// accepts checks that the users in a password file have these passwords.
func accepts(t *testing.T, file string, want map[string]string) {
	t.Helper()
	p, err := auth.LoadPasswords(file)
	if err != nil {
		t.Fatal(err)
	}
	for user, password := range want {
		if !p.Verify(user, []byte(password)) {
			t.Errorf("user %s, password %q: refused", user, password)
		}
	}
	if p.Len() != len(want) {
		t.Errorf("%d users, want %d", p.Len(), len(want))
	}
}

func TestPasswdKeepsAFileReadableToMosquitto(t *testing.T) {
	t.Parallel()
	for first, want := range map[string]string{
		"sha512": "\nbob:$7$", "sha512-pbkdf2": "\nbob:$7$", "argon2id": "\nbob:$argon2id$",
	} {
		file := filepath.Join(t.TempDir(), "passwd")
		unioPasswd("-cb", "-H", first, file, "ann", "one")
		unioPasswd("-b", file, "bob", "two")
		if text := string(testenv.ReadFile(t, file)); !strings.Contains(text, want) {
			t.Errorf("after a hash of the kind %s, the file has %q", first, text)
		}
	}
}

func TestPasswdEditsAFile(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "passwd")
	for _, step := range []struct {
		args []string
		out  string
		want map[string]string
	}{
		{
			[]string{"-c", "-b", file, "joe", "one"},
			"Adding password for user joe\n",
			map[string]string{"joe": "one"},
		},
		{
			[]string{"-b", file, "anne smith", "-two"},
			"Adding password for user anne smith\n",
			map[string]string{"joe": "one", "anne smith": "-two"},
		},
		{
			[]string{"-H", "sha512", "-b", file, "joe", "three"},
			"Updating password for user joe\n",
			map[string]string{"joe": "three", "anne smith": "-two"},
		},
		{[]string{"-D", file, "joe"}, "", map[string]string{"anne smith": "-two"}},
		{[]string{"-D", file, "anne smith"}, "", nil},
		{
			[]string{"-cb", "-H", "sha512-pbkdf2", "-I", "3", file, "bob", "four"},
			"Adding password for user bob\n",
			map[string]string{"bob": "four"},
		},
	} {
		status, out, errs := unioPasswd(step.args...)
		if status != exit.OK || out != step.out || errs != "" {
			t.Errorf("%q: status %d, stdout %q, stderr %q", step.args, status, out, errs)
		}
		accepts(t, file, step.want)
	}
	text, err := os.ReadFile(file)
	if err != nil || !strings.HasPrefix(string(text), "bob:$7$3$") {
		t.Errorf("file is %q, %v", text, err)
	}
}

func TestPasswdKeepsTheUsersThatCreateRemoves(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "users")
	create := func(user, password string) (stderr string) {
		t.Helper()
		status, _, stderr := unioPasswd("-c", "-b", "-H", "sha512", file, user, password)
		if status != exit.OK {
			t.Fatalf("%s: status %d, stderr %q", user, status, stderr)
		}
		accepts(t, file, map[string]string{user: password})
		return stderr
	}
	stderr := create("lamp", "first") + create("lamp", "amber-3")
	if _, err := os.Stat(file + ".replaced"); stderr != "" || err == nil {
		t.Errorf("although nobody is removed, there is a copy or the warning %q", stderr)
	}
	stderr = create("door", "cobalt-9")
	if !strings.Contains(stderr, `"lamp"`) || !strings.Contains(stderr, file+".replaced") {
		t.Errorf("the warning is %q", stderr)
	}
	accepts(t, file+".replaced", map[string]string{"lamp": "amber-3"})
	for range 2 {
		create("gate", "jade-1")
		create("door", "cobalt-9")
	}
	accepts(t, file+".replaced",
		map[string]string{"lamp": "amber-3", "door": "cobalt-9", "gate": "jade-1"})
	if info, err := os.Stat(file + ".replaced"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the copy is %v, %v", info, err)
	}

	copyPath := file + ".replaced"
	if err := errors.Join(os.Remove(copyPath), os.Mkdir(copyPath, 0o700)); err != nil {
		t.Fatal(err)
	}
	if stderr := create("lamp", "amber-3"); !strings.Contains(stderr, "No copy could be kept") {
		t.Errorf("without a copy, the warning is %q", stderr)
	}
}

func TestPasswdNeverLowersTheIterationsUnasked(t *testing.T) {
	t.Parallel()
	for before, want := range map[string]string{"101": "ann:$7$20000$", "20001": "ann:$7$20001$"} {
		file := filepath.Join(t.TempDir(), "passwd")
		unioPasswd("-cb", "-H", "sha512-pbkdf2", "-I", before, file, "ann", "one")
		unioPasswd("-b", file, "ann", "two")
		if text := string(testenv.ReadFile(t, file)); !strings.HasPrefix(text, want) {
			t.Errorf("after %s iterations, the file has %q", before, text)
		}
	}
}

func TestPasswdHashesAsAsked(t *testing.T) {
	t.Parallel()
	for hash, prefix := range map[string]string{
		"": "joe:$argon2id$v=19$m=7168,t=5,p=1$", "argon2id": "joe:$argon2id$",
		"sha512-pbkdf2": "joe:$7$20000$", "sha512": "joe:$6$",
	} {
		args := []string{"-c", "-b", "-", "joe", "secret"}
		if hash != "" {
			args = append([]string{"-H", hash}, args...)
		}
		status, out, errs := unioPasswd(args...)
		if status != exit.OK || errs != "" || !strings.HasPrefix(out, prefix) ||
			strings.Count(out, "\n") != 1 {
			t.Errorf("-H %s: status %d, stdout %q, stderr %q", hash, status, out, errs)
		}
	}
}

func TestPasswdUpgradesPlainText(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "passwd")
	_, hashed, _ := unioPasswd("-c", "-b", "-H", "sha512", "-", "anne", "two")
	servertest.Write(t, file, "joe:one\n"+hashed)
	status, out, errs := unioPasswd("-H", "sha512-pbkdf2", "-U", file)
	if status != exit.OK || out+errs != "" {
		t.Errorf("status %d, stdout %q, stderr %q", status, out, errs)
	}
	accepts(t, file, map[string]string{"joe": "one", "anne": "two"})
	text, err := os.ReadFile(file)
	if err != nil || !strings.HasPrefix(string(text), "joe:$7$") ||
		!strings.HasSuffix(string(text), hashed) {
		t.Errorf("file is %q, %v", text, err)
	}
}

func TestPasswdAsksTwice(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "passwd")
	const prompts = "Password: \nReenter password: \n"
	status, out, errs := typed(t, "one two\r\none two\r\n", "-c", file, "joe")
	if status != exit.OK || out != prompts+"Adding password for user joe\n" || errs != "" {
		t.Errorf("status %d, stdout %q, stderr %q", status, out, errs)
	}
	accepts(t, file, map[string]string{"joe": "one two"})
	status, out, errs = typed(t, "x\nx", "-c", "-", "joe")
	if status != exit.OK || !strings.HasPrefix(out, "joe:$argon2id$") || errs != prompts {
		t.Errorf("to standard output: status %d, stdout %q, stderr %q", status, out, errs)
	}
	for _, c := range []struct {
		input  string
		status int
		errs   string
	}{
		{"one\ntwo\n", 2, "Error: passwords do not match\n"},
		{"", 1, "Error: empty password\n"},
		{"one\n", 1, "Error: empty password\n"},
		{
			strings.Repeat(strings.Repeat("x", 65536)+"\n", 2), 1,
			"Error: password must be less than 65536 characters long\n",
		},
	} {
		if status, _, errs := typed(t, c.input, file, "joe"); status != c.status || errs != c.errs {
			t.Errorf("input %.10q: status %d, stderr %q", c.input, status, errs)
		}
	}
	accepts(t, file, map[string]string{"joe": "one two"})
}

func TestPasswdMistakesHaveStatus1(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, missing := filepath.Join(dir, "passwd"), filepath.Join(dir, "missing")
	const before = "joe:secret\nanne:$6$damaged\n"
	servertest.Write(t, file, before)
	for _, c := range []struct {
		args []string
		errs string
	}{
		{[]string{}, ""},
		{[]string{"-c", "-D", file, "joe"}, "Error: -c and -D cannot be used together"},
		{[]string{"-c", "-U", file}, "Error: -c and -U cannot be used together"},
		{[]string{"-D", "-U", file}, "Error: -D and -U cannot be used together"},
		{[]string{"-b", "-D", file, "joe"}, "Error: -b and -D cannot be used together"},
		{[]string{"-I", "0", "-b", file, "joe", "x"}, "Error: number of iterations must be > 0"},
		{[]string{"-I", "x", "-b", file, "joe", "x"}, "Error: invalid argument"},
		{
			[]string{"-I", "2000000000", "-H", "sha512-pbkdf2", "-b", file, "joe", "x"},
			"Error: expected 1 to 10000000 iterations",
		},
		{
			[]string{"-H", "md5", "-b", file, "joe", "x"},
			"Error: unknown hash type 'md5', expected argon2id, sha512-pbkdf2, sha512",
		},
		{[]string{"-x"}, "Error: unknown shorthand flag"},
		{[]string{file}, "Error: expected FILE USERNAME, not 1 arguments"},
		{[]string{"-b", file, "joe"}, "Error: expected FILE USERNAME PASSWORD, not 2 arguments"},
		{[]string{"-U", file, "joe"}, "Error: expected FILE, not 2 arguments"},
		{[]string{"-b", file, "a:b", "x"}, "Error: username must not contain the ':' character"},
		{[]string{"-b", file, "a\nb", "x"}, "Error: username must not contain control characters"},
		{[]string{"-b", missing, "joe", "x"}, "Error: unable to open password file " + missing +
			": there is none; -c creates it"},
		{[]string{"-c", "-b", dir, "joe", "x"}, "Error: unable to write password file " + dir},
		{[]string{"-D", file, "bob"}, "Warning: User bob not found in password file.\n"},
		{[]string{"-U", file}, "Error: " + file + ":2: expected $6$SALT$HASH"},
	} {
		status, _, errs := unioPasswd(c.args...)
		if status != exit.Failure || !strings.HasPrefix(errs, c.errs) {
			t.Errorf("%q: status %d, stderr %q; want %q", c.args, status, errs, c.errs)
		}
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != before {
		t.Errorf("a mistake changed the file to %q, %v", text, err)
	}
	_, out, _ := unioPasswd()
	if !strings.Contains(out, "unio passwd -U FILE") && !strings.Contains(out, "-U FILE") {
		t.Errorf("usage is %q", out)
	}
}

func TestPasswdMakesCredentialsForSCRAM(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "scram")
	for _, args := range [][]string{{"-H", "scram", "-c", "-b", path, "joe", "JOE"}, {
		"-H", "scram", "-I", "4096", "-b", path, "ann", "ANN",
	}, {"-H", "scram", "-b", path, "joe", "new"}} {
		if status, _, errOut := unioPasswd(args...); status != 0 {
			t.Fatalf("%q: status %d, %s", args, status, errOut)
		}
	}
	if _, err := scram.Load(path); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(path)
	if err != nil || strings.Count(string(text), "\n") != 3 ||
		strings.Count(string(text), "#unknown-users ") != 1 ||
		strings.Count(string(text), "$10000$") != 2 || strings.Count(string(text), "$4096$") != 2 {
		t.Errorf("the file is %q, %v", text, err)
	}
	for _, args := range [][]string{
		{"-H", "scram", "-I", "1000", "-b", path, "joe", "x"},
		{"-H", "scram", "-U", path},
	} {
		if status, _, _ := unioPasswd(args...); status == 0 {
			t.Errorf("%q is accepted", args)
		}
	}
	if status, _, _ := unioPasswd("-U", path); status != 0 {
		t.Error("-U of such a file")
	}
	if after, err := os.ReadFile(path); err != nil || string(after) != string(text) {
		t.Errorf("-U changes credentials: %v", err)
	}
}
