//go:build linux

// Package probe reports the memory of a broker to the ledger. The ledger compiles this file into
// the command of any commit, so it may import only the standard library.
package probe

import (
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
)

const (
	// FolderVariable is the environment variable with the folder for the reports.
	FolderVariable = "UNIO_LEDGER_PROBE"
	// AskHeld is the signal after which HeldFile is written.
	AskHeld = syscall.SIGWINCH
	// HeldFile has the bytes of the live heap and of the stacks.
	HeldFile = "held"
	// AllocatedFile has the number and the bytes of all allocations. It is written at the exit.
	AllocatedFile = "allocated"
)

// Start begins to answer AskHeld.
func Start() {
	asked := make(chan os.Signal, 1)
	signal.Notify(asked, AskHeld)
	go func() {
		for range asked {
			runtime.GC()
			runtime.GC() // The second collection empties the pools.
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			report(HeldFile, memory.HeapAlloc+memory.StackInuse)
		}
	}()
}

// Exit writes AllocatedFile, and ends the process.
func Exit(status int) {
	var memory runtime.MemStats
	runtime.ReadMemStats(&memory)
	report(AllocatedFile, memory.Mallocs, memory.TotalAlloc)
	os.Exit(status)
}

// report writes one line. The ledger notices if it is missing.
func report(name string, numbers ...any) {
	path := filepath.Join(os.Getenv(FolderVariable), name)
	_ = os.WriteFile(path, fmt.Appendln(nil, numbers...), 0o600)
}
