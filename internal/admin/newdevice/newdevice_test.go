package newdevice

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/files"
)

// The operation has no Console, so it would panic if it went on to create the login.
func TestAClusterWithAnOlderNodeGetsNoDevice(t *testing.T) {
	t.Parallel()
	o := &operation{upgraded: func() error { return files.ErrOlder }}
	_, err := o.add(t.Context(), &NewDevice{Name: "kitchen"})
	p, ok := errors.AsType[*admin.Problem](err)
	if !ok || p.Status != http.StatusServiceUnavailable ||
		!strings.Contains(p.Detail, "upgrade all nodes first") {
		t.Errorf("got %v", err)
	}
}
