package netio

import "testing"

func TestReadyConnectionsShareABuffer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ ready, expected, want int }{
		{1, 64, ReadSize},
		{2, 64, ReadSize / 2},
		{4, 64, minShare},
		{100, 64, minShare},
		{100, 4 << 10, 64 << 10},
		{100, 64 << 10, maxRead},
		{1, 1 << 20, minShare},
	} {
		if got := share(c.ready, c.expected); got != c.want {
			t.Errorf("%d ready, packets of %d: %d; want %d", c.ready, c.expected, got, c.want)
		}
	}
}
