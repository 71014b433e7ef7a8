//go:build unix

package client_test

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/admin/client"
)

// TestASocketThatAnyUserCouldHaveMadeIsNotAsked keeps passwords from somebody who pretends to be a
// broker.
func TestASocketThatAnyUserCouldHaveMadeIsNotAsked(t *testing.T) {
	dir, err := os.MkdirTemp("", "u") // short enough for a socket on every system
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	t.Setenv("RUNTIME_DIRECTORY", dir)
	l, err := net.Listen("unix", filepath.Join(dir, "admin.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if _, err := client.New(client.Options{}); err != nil {
		t.Errorf("in a folder of this user: %v", err)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	if _, err := client.New(client.Options{}); !errors.Is(err, client.ErrForeign) {
		t.Errorf("in a folder where all users can write: %v", err)
	}
	if _, err := client.DefaultSocket(); err == nil {
		t.Error("a broker uses this folder")
	}
	other := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, other); err != nil {
		t.Fatal(err)
	}
	t.Setenv("RUNTIME_DIRECTORY", other)
	if _, err := client.New(client.Options{}); !errors.Is(err, client.ErrForeign) {
		t.Errorf("behind a link: %v", err)
	}
}
