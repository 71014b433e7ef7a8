package clitest

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
)

// stateVariable names the folder below which a broker without a persistence line stores its data.
const stateVariable = "STATE_DIRECTORY"

// sharedState is the value that Main gives stateVariable. It has the folders of StateFolder.
var sharedState string

// stateFolders has the result of StateFolder for each running test.
var stateFolders sync.Map

// useState makes the folder sharedState, so that no broker stores anything in a home folder.
func useState(dir string) error {
	sharedState = dir
	return errors.Join(os.Mkdir(dir, 0o700), openToAll(dir), os.Setenv(stateVariable, dir))
}

// openToAll lets brokers write in a folder whichever user they are.
func openToAll(dir string) error { return os.Chmod(dir, fs.ModePerm|fs.ModeSticky) }

// StateFolder returns the folder below which the brokers of a test store their data if they have no
// persistence line. No other test sees it.
func StateFolder(t *testing.T) string {
	t.Helper()
	if dir, ok := stateFolders.Load(t); ok {
		return dir.(string)
	}
	made, err := os.MkdirTemp(sharedState, "")
	if err == nil {
		err = openToAll(made)
	}
	if err != nil {
		t.Fatal(err)
	}
	dir, _ := stateFolders.LoadOrStore(t, made)
	t.Cleanup(func() {
		stateFolders.Delete(t)
		_ = os.RemoveAll(made) // Main removes what is left.
	})
	return dir.(string)
}

// isolate gives a command the test's StateFolder, unless the test has set the variable itself.
func isolate(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	isOwn := func(entry string) bool {
		value, ok := strings.CutPrefix(entry, stateVariable+"=")
		return ok && value != sharedState
	}
	if env := cmd.Environ(); !slices.ContainsFunc(env, isOwn) {
		cmd.Env = append(env, stateVariable+"="+StateFolder(t))
	}
}
