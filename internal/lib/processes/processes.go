// Package processes finds the processes of this machine, with their arguments. It can do so only on
// Linux, whose /proc it reads. On Windows it finds the process of a service.
package processes

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
)

// Process is a process that runs, or did so when All returned it.
type Process struct {
	ID   int
	Args []string // the first one is the name by which it was called
}

// All returns all processes that have arguments.
func All() ([]Process, error) {
	if runtime.GOOS != "linux" {
		return nil, errors.ErrUnsupported
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var all []Process
	for _, e := range entries {
		id, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		text, err := os.ReadFile(filepath.Join("/proc", e.Name(), "cmdline"))
		if err != nil || len(text) == 0 {
			continue // it has ended, or belongs to the kernel
		}
		args := strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
		all = append(all, Process{ID: id, Args: args})
	}
	return all, nil
}

// Program returns the file name of the program that p runs, or "" if this user may not know it.
func (p Process) Program() string {
	path, err := os.Readlink(p.dir() + "/exe")
	if err != nil {
		return ""
	}
	return filepath.Base(strings.TrimSuffix(path, " (deleted)")) // after an upgrade
}

// Resolve returns a path that leads to the same file as path does for p.
func (p Process) Resolve(path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return p.dir() + "/cwd/" + path // not Join: it removes ".." after a link
}

func (p Process) dir() string { return "/proc/" + strconv.Itoa(p.ID) }
