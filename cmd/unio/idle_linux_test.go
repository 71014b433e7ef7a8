//go:build e2e

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// switches returns how often the threads of a process have gone to sleep.
func switches(t *testing.T, pid int) (sum int) {
	t.Helper()
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, path := range threads {
		status, _ := os.ReadFile(path) // the thread may have ended
		_, rest, _ := strings.Cut(string(status), "\nvoluntary_ctxt_switches:")
		var n int
		if _, err := fmt.Sscan(rest, &n); err == nil {
			sum += n
		}
	}
	if sum == 0 {
		t.Fatal("the process has no context switches")
	}
	return sum
}

// The number of wake-ups depends on the machine. That they come together does not.
func TestIdleBrokerSleepsForMostOfASecond(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "unio.conf")
	text := fmt.Appendf(nil, "listener %d 127.0.0.1\nadmin_listener off\nuser root\n"+
		"persistence true\npersistence_location %s/store\npersistence_sync interval 100\n",
		testenv.FreePort(t), dir)
	if err := os.WriteFile(conf, text, 0o600); err != nil {
		t.Fatal(err)
	}
	broker := clitest.Run(t, "-c", conf)
	broker.Await(`running$`)
	last, since := 0, time.Now()
	testenv.Until(t, "no thread wakes for 0.8 s", func() bool {
		if n := switches(t, broker.Cmd.Process.Pid); n != last {
			last, since = n, time.Now()
		}
		return time.Since(since) > 800*time.Millisecond
	})
	broker.Terminate()
}
