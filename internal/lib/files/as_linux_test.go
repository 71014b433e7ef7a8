package files

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAsHasTheRightsOfTheUser(t *testing.T) {
	t.Parallel()
	path := testenv.WriteFile(t, filepath.Join(t.TempDir(), "file"), "text")
	if !isRoot() {
		return // only root can take the rights of another user
	}
	var inside error
	err := Owner{UID: stranger, GID: stranger, Groups: []int{stranger}}.As(func() {
		_, inside = os.ReadFile(path)
	})
	if err != nil || !errors.Is(inside, fs.ErrPermission) {
		t.Errorf("%v, and reading: %v", err, inside)
	}
	for range 100 { // in whatever threads
		if _, err := os.ReadFile(path); err != nil {
			t.Fatalf("the process has lost its own rights: %v", err)
		}
	}
}
