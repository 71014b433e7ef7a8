package testenv

import (
	"os/exec"
	"sync"
	"testing"
)

var installing sync.Mutex

// NPM installs the packages of the package-lock.json in a folder, unless they are installed. If
// that is not possible, the test is skipped or fails.
func NPM(t testing.TB, folder string) {
	t.Helper()
	Program(t, "node", "nodejs")
	npm := Program(t, "npm", "npm")
	Track(t, folder)
	installing.Lock()
	defer installing.Unlock()
	if exec.Command(npm, "ls", "--prefix", folder).Run() == nil {
		return
	}
	out, err := exec.Command(npm, "ci", "--prefix", folder, "--ignore-scripts", "--no-audit",
		"--no-fund").CombinedOutput()
	if err != nil {
		Missing(t, "npm ci in %s: %v\n%s", folder, err, out)
	}
}
