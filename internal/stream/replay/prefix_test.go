package replay

import (
	"testing"

	"github.com/uniomq/unio/internal/stream/catalog"
	"github.com/uniomq/unio/internal/stream/logspec"
)

func TestAStreamOfAllTopicsIsReplayedOnlyBelowTheDollarPrefix(t *testing.T) {
	t.Parallel()
	st := &catalog.Stream{Definition: logspec.StreamDefinition{Filters: []string{"#"}}}
	for prefix, allowed := range map[string]bool{
		"$replay/": true, "$replay/a/": true, "$replay": false, "$SYS/": false, "replay/": false,
	} {
		if err := checkPrefix(st, prefix, ""); (err == nil) != allowed {
			t.Errorf("%s: %v", prefix, err)
		}
	}
}
