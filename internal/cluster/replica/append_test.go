package replica

import (
	"slices"
	"testing"
)

func TestProposalsGoTogetherByGroupAndUpToASize(t *testing.T) {
	small, half := []byte("entry"), make([]byte, maxTogetherBytes/2)
	for name, c := range map[string]struct {
		all  []proposal
		want int
	}{
		"one group":       {[]proposal{{1, small}, {1, small}, {1, small}}, 3},
		"another group":   {[]proposal{{1, small}, {1, small}, {2, small}}, 2},
		"too many bytes":  {[]proposal{{1, half}, {1, half}, {1, small}}, 2},
		"one large entry": {[]proposal{{1, slices.Repeat(half, 3)}, {1, small}}, 1},
	} {
		if got := countTogether(c.all); got != c.want {
			t.Errorf("%s: %d go together, want %d", name, got, c.want)
		}
	}
}
