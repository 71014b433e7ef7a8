package cluster

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"
)

// keyFile is the flow_key_file of a node.
type keyFile struct{ keys []string }

func (f *keyFile) take(keys []string) []string {
	f.keys = slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.keys, keys))))
	return f.keys
}

func TestKeysAreExchangedAgainOnlyAfterAChangeOrANewLink(t *testing.T) {
	t.Parallel()
	ours, theirs := &keyFile{[]string{"a"}}, &keyFile{[]string{"b"}}
	exchanges, isLinked := 0, true
	k := &keyExchange{
		timeouts: &Timeouts{Request: time.Minute}, members: listOf(2),
		isLinked: func(uint64) bool { return isLinked }, take: ours.take,
		requests: func(context.Context, uint64, request) (net.Conn, error) {
			exchanges++
			here, there := net.Pipe()
			go (&keyExchange{take: theirs.take}).serve(there)
			return here, nil
		},
	}
	offered := make(offeredKeys)
	for i, step := range []struct {
		isLinked  bool
		exchanges int
	}{{true, 1}, {true, 2}, {true, 2}, {false, 2}, {true, 3}} {
		isLinked = step.isLinked
		k.sync(t.Context(), offered)
		if exchanges != step.exchanges {
			t.Errorf("step %d: %d exchanges, want %d", i, exchanges, step.exchanges)
		}
	}
	if want := []string{"a", "b"}; !slices.Equal(ours.keys, want) ||
		!slices.Equal(theirs.keys, want) {
		t.Errorf("the nodes have %q and %q", ours.keys, theirs.keys)
	}
}
