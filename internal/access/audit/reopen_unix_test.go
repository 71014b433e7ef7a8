//go:build unix

package audit

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestWriteDoesNotWaitForReopen reopens the log with a pipe. Opening a pipe blocks until another
// process reads from it.
func TestWriteDoesNotWaitForReopen(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit")
	l := open(t, path)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	reopened := make(chan error, 1)
	go func() { reopened <- l.Reopen() }()
	testenv.Until(t, "Reopen has the lock", func() bool {
		free := l.mu.TryLock()
		if free {
			l.mu.Unlock()
		}
		return !free
	})
	written := make(chan struct{})
	go func() { l.Write("meanwhile"); close(written) }()
	select {
	case <-written:
	case <-time.After(testenv.Patience):
		t.Error("Write waits for the file")
	}
	pipe, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	if err := <-reopened; err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(pipe).ReadString('\n'); err != nil ||
		!strings.Contains(line, "meanwhile") {
		t.Errorf("read %q, %v", line, err)
	}
}
