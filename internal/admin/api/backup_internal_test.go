package api

import (
	"errors"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
)

// An operator learns why there is no backup.
func TestABackupThatDoesNotBeginIsExplained(t *testing.T) {
	t.Parallel()
	s := &Sources{
		Config: func() *config.Config { return &config.Config{Persistence: true} },
		Backup: func(io.Writer) error { return errors.New("too few machines") },
	}
	w := httptest.NewRecorder()
	s.backup(w, httptest.NewRequest("GET", "/", nil))
	if w.Code != 503 || !strings.Contains(w.Body.String(), "too few machines") {
		t.Errorf("status %d: %s", w.Code, w.Body)
	}
}
