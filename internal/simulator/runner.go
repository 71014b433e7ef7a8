package simulator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/simulator/check"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/process"
)

// ChildTest is the name of the test that must call PlayIfChild.
const ChildTest = "TestSimulation"

// The names of the failures that no check finds.
const (
	panicked      = "panic"
	hang          = "hang"
	notRepeatable = "not-repeatable"
)

// hangTime is the real time after which a simulation counts as hung.
const hangTime = 4 * time.Minute

// play plays a plan in a process of its own. So each simulation begins with the same state of the
// runtime and of package variables, and a server that panics or hangs is a finding like any other.
func play(ctx context.Context, p *plan.Plan, withLog bool) (*outcome, error) {
	folder, err := makeFolder()
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	err = os.WriteFile(filepath.Join(folder, planFile), p.Text(), 0o600)
	self, failed := os.Executable()
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	limited, cancel := context.WithTimeout(ctx, hangTime)
	defer cancel()
	child := exec.CommandContext(limited, self, "-test.run=^"+ChildTest+"$")
	child.Env = append(os.Environ(), folderVariable+"="+folder, "GOMAXPROCS=1")
	if process.Patched {
		child.Env = append(child.Env, "GOGC=off", "GOMEMLIMIT=4GiB", "GODEBUG=gcstoptheworld=1")
	}
	child.Cancel = func() error { return child.Process.Signal(syscall.SIGQUIT) }
	child.WaitDelay = 5 * time.Second
	output, err := child.CombinedOutput()
	if ctx.Err() != nil || child.ProcessState == nil {
		return nil, errors.Join(ctx.Err(), err)
	}
	o := &outcome{cpu: child.ProcessState.UserTime() + child.ProcessState.SystemTime()}
	if withLog {
		o.log, _ = files.Read(filepath.Join(folder, logFile), files.MaxUsers) // It may be missing.
	}
	if err != nil {
		o.Failures = []check.Failure{crashOf(output, limited.Err() != nil)}
		return o, nil
	}
	text, err := files.Read(filepath.Join(folder, outcomeFile), files.MaxUsers)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, output)
	}
	return o, json.Unmarshal(text, o)
}

// makeFolder prefers a folder in memory, because the servers really sync their small files. All
// such folders have names of the same length, so the servers allocate the same in each run.
func makeFolder() (string, error) {
	var err error
	for _, parent := range []string{"/dev/shm", os.TempDir()} {
		folder := filepath.Join(parent, fmt.Sprintf("unio-%016x", newSeed()))
		err = os.Mkdir(folder, 0o700)
		if err == nil {
			return folder, nil
		}
	}
	return "", err
}

// crashOf describes a child that has not ended by itself.
func crashOf(output []byte, isHung bool) check.Failure {
	const maxLines = 40
	lines := strings.Split(string(bytes.TrimSpace(output)), "\n")
	if isHung {
		return check.Failure{
			Name: hang, Text: "virtual time has stopped; these are the goroutines", Story: lines,
		}
	}
	return check.Failure{Name: panicked, Text: lines[0], Story: lines[:min(len(lines), maxLines)]}
}

// find returns the failure or the known fault with a name, or nil.
func (o *outcome) find(name string) *check.Failure {
	for _, all := range [][]check.Failure{o.Failures, o.Known} {
		for i := range all {
			if all[i].Name == name {
				return &all[i]
			}
		}
	}
	return nil
}
