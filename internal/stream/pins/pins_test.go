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

// olderCluster refuses each change, as one with an earlier release does.
type olderCluster struct{ files.Alone }

func (olderCluster) Change(string, func([]byte) ([]byte, error)) (bool, error) {
	return true, files.ErrOlder
}

func TestAClusterWithAnOlderNodeRefusesChanges(t *testing.T) {
	t.Parallel()
	f := New(Options{Shared: olderCluster{}})
	if level := f.Documents()[0].Level(nil); level != 6 {
		t.Errorf("the document needs level %d", level)
	}
	_, errPin := f.pin(t.Context(), &struct{ Body NewPin }{NewPin{"a", []string{"b"}}})
	_, errUnpin := f.unpin(t.Context(), &pinPath{ID: "a"})
	for _, err := range []error{errPin, errUnpin} {
		p, ok := errors.AsType[*admin.Problem](err)
		if !ok || p.Status != http.StatusServiceUnavailable ||
			!strings.Contains(p.Detail, "upgrade all nodes first") {
			t.Errorf("got %v", err)
		}
	}
}
