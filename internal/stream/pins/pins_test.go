package pins

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestTheDocumentKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, Document, format.Console, func(text []byte) ([]byte, error) {
		c, err := codec.Decode(text)
		if err != nil {
			return nil, err
		}
		return codec.Encode(c)
	})
}

// withoutQuorum is a cluster that refuses each change.
type withoutQuorum struct{ files.Alone }

func (withoutQuorum) Change(string, func([]byte) ([]byte, error)) (bool, error) {
	return true, files.ErrTooFew
}

func TestAClusterWithoutAQuorumRefusesChanges(t *testing.T) {
	t.Parallel()
	f := New(Options{Shared: withoutQuorum{}})
	_, errPin := f.pin(t.Context(), &struct{ Body NewPin }{NewPin{"a", []string{"b"}}})
	_, errUnpin := f.unpin(t.Context(), &pinPath{ID: "a"})
	for _, err := range []error{errPin, errUnpin} {
		p, ok := errors.AsType[*admin.Problem](err)
		if !ok || p.Status != http.StatusServiceUnavailable ||
			!strings.Contains(p.Detail, "no quorum") {
			t.Errorf("got %v", err)
		}
	}
}
