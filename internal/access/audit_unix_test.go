//go:build unix

package access

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/uniomq/unio/internal/access/audit"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// TestReplacingAnAuditLogDoesNotBlockEvents replaces an audit log that writes to a full pipe.
func TestReplacingAnAuditLogDoesNotBlockEvents(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "audit")
	if err := syscall.Mkfifo(path, 0o600); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	l, err := audit.Open(path, nil)
	if err != nil {
		t.Fatal(err)
	}
	a := AuditLog{l: l}
	for i := range 500 {
		a.Write("event", slog.Int("client", i), slog.String("long", strings.Repeat("x", 250)))
	}
	replaced := make(chan error, 1)
	go func() { replaced <- a.replace(nil) }()
	testenv.Until(t, "the log is off", func() bool { return !a.On() })
	select {
	case err := <-replaced:
		t.Errorf("who asks for the log had to wait for the end of the old one: %v", err)
		replaced <- err
	default:
	}
	go func() { _, _ = io.Copy(io.Discard, pipe) }()
	if err := <-replaced; err != nil {
		t.Error(err)
	}
	_ = pipe.Close()
}
