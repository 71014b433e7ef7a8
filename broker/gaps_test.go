package broker_test

import (
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
)

// Each node that has left this one out says so, and the connection takes a moment to end.
func TestAClientWithAGapIsCountedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		c, _ := connect(t, l, clean("a"))
		c.subscribe("t")
		if n := b.EndGaps() + b.EndGaps() + b.EndGaps(); n != 1 {
			t.Errorf("%d clients are counted, want 1", n)
		}
	})
}
