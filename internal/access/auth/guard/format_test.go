package guard

import (
	"errors"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
)

func TestBansKeepTheirFormat(t *testing.T) {
	golden.Document(t, "bans", banVersion, func(text []byte) ([]byte, error) {
		all, err := entriesOf(text, nil)
		if err != nil {
			return nil, err
		}
		return textOf(all), nil
	})
	_, err := entriesOf([]byte(`[{"version":2,"id":"B1"}]`), nil)
	if !errors.Is(err, format.ErrNewer) {
		t.Errorf("a ban of a later version: %v", err)
	}
}
