//go:build e2e

package testenv

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

const notInstalled = "%s is not installed: apt-get install %s"

// PackagesVariable names the environment variable that restricts the tests to some Debian packages,
// which it lists with spaces between them. A test that needs another package is then skipped, even
// if that is installed. Without the variable no test is skipped.
const PackagesVariable = "UNIO_TEST_PACKAGES"

// skipUnlessSelected skips the test if PackagesVariable excludes a package.
func skipUnlessSelected(t testing.TB, debianPackage string) {
	t.Helper()
	selected := strings.Fields(os.Getenv(PackagesVariable))
	if len(selected) > 0 && !slices.Contains(selected, debianPackage) {
		t.Skipf("%s does not list %s", PackagesVariable, debianPackage)
	}
}

// Program returns the path of a program. It looks in PATH, in /usr/sbin and in the given folders,
// which may be patterns. If the program is missing, the test fails.
func Program(t testing.TB, name, debianPackage string, folders ...string) string {
	t.Helper()
	skipUnlessSelected(t, debianPackage)
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	for _, folder := range append([]string{"/usr/sbin"}, folders...) {
		matches, err := filepath.Glob(filepath.Join(folder, name))
		if err != nil {
			t.Fatal(err)
		}
		if len(matches) > 0 {
			return matches[len(matches)-1]
		}
	}
	t.Fatalf(notInstalled, name, debianPackage)
	return ""
}

// File checks that a file of a Debian package exists. If it is missing, the test fails.
func File(t testing.TB, path, debianPackage string) {
	t.Helper()
	skipUnlessSelected(t, debianPackage)
	if _, err := os.Stat(path); err != nil {
		t.Fatalf(notInstalled, path, debianPackage)
	}
}

// Root fails the test unless it runs as root.
func Root(t testing.TB) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Fatal("this test must run as root")
	}
}

// Mosquitto starts Debian's mosquitto with the given lines as its configuration, and waits until it
// accepts connections. If the tests run as root, mosquitto does so, too, so that it can read their
// files.
func Mosquitto(t testing.TB, program string, lines ...string) *Process {
	t.Helper()
	if os.Geteuid() == 0 {
		lines = append([]string{"user root"}, lines...)
	}
	conf := filepath.Join(t.TempDir(), "mosquitto.conf")
	if err := os.WriteFile(conf, []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := Start(t, exec.Command(program, "-v", "-c", conf))
	p.Await(" running$")
	return p
}

var (
	installing sync.Mutex
	installed  = map[string]bool{} // by folder, because npm takes a second even to look
)

// NPM installs the packages of the package-lock.json in a folder, unless they are installed. If
// that is not possible, the test fails.
func NPM(t testing.TB, folder string) {
	t.Helper()
	Program(t, "node", "nodejs")
	npm := Program(t, "npm", "npm")
	Track(t, folder)
	installing.Lock()
	defer installing.Unlock()
	if installed[folder] || exec.Command(npm, "ls", "--prefix", folder).Run() == nil {
		installed[folder] = true
		return
	}
	out, err := exec.Command(npm, "ci", "--prefix", folder, "--ignore-scripts", "--no-audit",
		"--no-fund").CombinedOutput()
	if err != nil {
		t.Fatalf("npm ci in %s: %v\n%s", folder, err, out)
	}
	installed[folder] = true
}
