//go:build unix

package clitest

import (
	"os"
	"syscall"
	"testing"
)

// Owner returns the user id of a file's owner. For the folder of a process in /proc, that is the
// user of the process.
func Owner(t *testing.T, path string) int {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	return int(info.Sys().(*syscall.Stat_t).Uid)
}
