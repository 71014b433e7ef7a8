//go:build e2e

package compat

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/clitest"
)

const module = "github.com/uniomq/unio"

func TestMain(m *testing.M) {
	// The tests often wait for brokers, so more of them than cores run at once. The flag -parallel
	// is parsed later, and overrides this.
	if err := flag.Set("test.parallel", fmt.Sprint(2*runtime.GOMAXPROCS(0))); err != nil {
		panic(err)
	}
	os.Exit(clitest.Main(m))
}

// command prepares a run of a program in a folder.
func command(dir, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off", "NO_COLOR=1")
	return cmd
}

// output runs a command and returns its standard output. An error has all that the command said.
func output(cmd *exec.Cmd) (string, error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return string(out), err
}

// run is like output, but an error fails the test.
func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := output(cmd)
	must(t, err)
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(text)
}

// write writes a file, and creates its folder.
func write(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

// entries returns the lines of a list, without blank lines and comments.
func entries(list string) (all []string) {
	for line := range strings.Lines(list) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			all = append(all, line)
		}
	}
	return all
}

// decode returns the JSON values of a text that has one after the other.
func decode[T any](t *testing.T, text string) (all []T) {
	t.Helper()
	for d := json.NewDecoder(strings.NewReader(text)); d.More(); {
		var value T
		if err := d.Decode(&value); err != nil {
			t.Fatalf("%v in %.500s", err, text)
		}
		all = append(all, value)
	}
	return all
}

// equal compares two lists, and reports the first place at which they differ.
func equal(t *testing.T, what string, got, want []string) {
	t.Helper()
	if slices.Equal(got, want) {
		return
	}
	i := 0
	for i < min(len(got), len(want)) && got[i] == want[i] {
		i++
	}
	t.Errorf("%s: got %d, want %d; from index %d on\n got %.300q\nwant %.300q", what,
		len(got), len(want), i, got[i:min(i+5, len(got))], want[i:min(i+5, len(want))])
}
