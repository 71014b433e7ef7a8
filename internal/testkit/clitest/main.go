package clitest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/uniomq/unio/internal/cli"
)

// version is the version of the command in tests.
const version = "1.2.3-test"

// Binary is the path of the command. It is the test binary under the name unio, and every user may
// run it. A copy of it is the command, too, if its name begins with "unio".
var Binary string

// Tests are the tests of a package, usually its *testing.M.
type Tests interface{ Run() int }

// Main runs the tests of a package and returns the status of the process. If the test binary was
// started as [Binary], Main runs the command instead. So Go's test cache sees every change of the
// command, which it would not if the tests ran go build.
func Main(m Tests) int {
	return MainWith(m, func() {
		os.Exit(cli.Main(version, cli.Arguments(os.Args), os.Stdout, os.Stderr))
	})
}

// MainWith is like [Main], but the command is the function main.
func MainWith(m Tests, main func()) int {
	status, err := run(m, main)
	if err != nil {
		fmt.Fprintln(os.Stderr, "clitest:", err)
		return 1
	}
	return status
}

func run(m Tests, main func()) (status int, err error) {
	self, err := os.Executable()
	if err == nil {
		self, err = filepath.EvalSymlinks(self)
	}
	if err != nil {
		return 0, err
	}
	// The name decides, because a variable would be lost where a test sets the environment.
	name, exe := strings.CutSuffix(filepath.Base(self), ".exe")
	if strings.HasPrefix(name, "unio") && !strings.HasSuffix(name, ".test") {
		main()
		return 0, nil
	}
	dir, err := os.MkdirTemp("", "unio")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	if Binary = filepath.Join(dir, "unio"); exe {
		Binary += ".exe"
	}
	if err := errors.Join(
		install(self, Binary), os.Chmod(dir, 0o755),
		// The tests must not read the options files of the user who runs them.
		os.Setenv("XDG_CONFIG_HOME", dir),
		// Nor may their brokers take the admin socket of a real one.
		os.Setenv("RUNTIME_DIRECTORY", dir),
		useState(filepath.Join(dir, "state")),
		// With the race detector, each process would sleep for a second before it ends.
		os.Setenv("GORACE", "atexit_sleep_ms=0 "+os.Getenv("GORACE")),
	); err != nil {
		return 0, err
	}
	return m.Run(), nil
}

// install gives a program a second path. A symbolic link would not do: the program would keep its
// name, and other users may not enter the folder in which go test builds it.
func install(program, path string) error {
	if os.Link(program, path) != nil { // it may be on another file system
		content, err := os.ReadFile(program)
		if err != nil {
			return err
		}
		if err := os.WriteFile(path, content, 0o700); err != nil {
			return err
		}
	}
	return os.Chmod(path, 0o755)
}
