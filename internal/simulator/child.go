package simulator

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/internal/simulator/check"
	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/process"
	"github.com/uniomq/unio/internal/simulator/world"
)

// The child process gets a folder in this variable. The folder has the plan, and gets the outcome.
const (
	folderVariable = "UNIO_SIMULATION"
	planFile       = "plan.json"
	outcomeFile    = "outcome.json"
	logFile        = "log"
)

// outcome is the result of one simulation.
type outcome struct {
	check.Verdict
	// Digest is the same for two simulations if their clients have seen the same at the same times.
	Digest    string        `json:"digest"`
	Simulated time.Duration `json:"simulated"`
	cpu       time.Duration
	log       []byte
}

// PlayIfChild plays one plan and exits, if this process was started for that. Otherwise it returns.
func PlayIfChild(t *testing.T, newServer world.NewServer) {
	folder := os.Getenv(folderVariable)
	if folder == "" {
		return
	}
	signal.Ignore(os.Interrupt) // The parent gets Ctrl-C too, and ends this process.
	text, err := files.Read(filepath.Join(folder, planFile), files.MaxText)
	if err != nil {
		t.Fatal(err)
	}
	p, err := plan.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	// The servers always log. Otherwise a failure would take another course when its log is wanted.
	const flags = os.O_WRONLY | os.O_APPEND | os.O_CREATE
	log, err := os.OpenFile(filepath.Join(folder, logFile), flags, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	options := world.Options{NewServer: newServer, Dir: repeatablePath(t, folder), Log: log}
	sizes.Shrink(p.Setup.SmallSizes)
	sizes.ScaleQueues(p.Setup.Floor, p.Setup.QueueMemory)
	cryptotest.SetGlobalRandom(t, p.Seed)
	synctest.Test(t, func(t *testing.T) {
		process.Begin(p.Seed)
		if process.Patched {
			go collectGarbage()
		}
		h, err := world.Play(p, options)
		if err != nil {
			fmt.Println("the world cannot be set up:", err)
			os.Exit(1)
		}
		text, err := json.Marshal(outcome{
			Verdict: check.Judge(h), Digest: digest(h),
			Simulated: process.Now(),
		})
		if err == nil {
			err = os.WriteFile(filepath.Join(folder, outcomeFile), text, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		os.Exit(0) // The bubble would wait for the goroutines of stores that have failed.
	})
}

// repeatablePath returns a path of the folder that is the same in each run, if the system has one.
// The servers use paths as keys of maps, so a random name would change the order of their work.
func repeatablePath(t *testing.T, folder string) string {
	const workingFolder = "/proc/self/cwd"
	if _, err := os.Stat(workingFolder); err != nil {
		return folder
	}
	t.Chdir(folder)
	return workingFolder
}

// collectGarbage replaces the runtime's collector, whose work in real time would change the order
// of the goroutines. It collects only while all of them wait.
func collectGarbage() {
	for range time.Tick(20 * time.Second) {
		synctest.Wait()
		runtime.GC()
	}
}

func digest(h *history.History) string {
	sum := sha256.New()
	for _, c := range h.Clients {
		for _, conn := range c.Connections {
			writeConnection(sum, conn)
		}
		for _, m := range c.Messages {
			fmt.Fprintln(sum, m.ID, m.Sent, m.Answered)
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

func writeConnection(w io.Writer, conn *history.Connection) {
	fmt.Fprintln(w, conn.Node, conn.Sent, conn.Answered, conn.Ended)
	for _, d := range conn.Deliveries {
		fmt.Fprintln(w, d.ID, d.At)
	}
}
