package cluster

import (
	"errors"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/files"
)

func TestASlowClusterIsNotSaidToHaveNoQuorum(t *testing.T) {
	t.Parallel()
	longest := DefaultTimeouts.Agree
	for _, c := range []struct {
		waited    time.Duration
		hasQuorum bool
		want      error
	}{
		{time.Second, false, nil},
		{quorumTimeout, false, files.ErrTooFew},
		{quorumTimeout, true, nil},
		{longest, true, files.ErrUncertain},
		{longest, false, files.ErrTooFew},
	} {
		if got := whyUnsettled(c.waited, longest, c.hasQuorum); !errors.Is(got, c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
