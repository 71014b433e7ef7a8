package broker

import (
	"testing"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

type silentCluster struct{ Cluster }

func (silentCluster) Gained(byte, uint64)         {}
func (silentCluster) Lost(byte)                   {}
func (silentCluster) Gaining(byte)                {}
func (silentCluster) OnSuspend(func(error, bool)) {}

func TestTheLastOwnerDoesNotUndoTheRetainedMessagesOfAGainedShard(t *testing.T) {
	t.Parallel()
	b, shard := Make(), store.ShardOf("state")
	b.store = memory.New()
	var r store.Recovery
	b.cluster.join(silentCluster{}, &r)
	value := func(text string) []*store.Message {
		return []*store.Message{{Topic: "state", Payload: []byte(text)}}
	}
	expect := func(want string) {
		t.Helper()
		if got := b.RetainedIn(shard); len(got) != 1 || string(got[0].Payload) != want {
			t.Errorf("got %+v, want %q", got, want)
		}
	}
	r.RetainedOf(shard, value("online"))
	b.SetRetained(value("offline")[0])
	b.ReplaceRetained(shard, value("offline"))
	r.Gained(shard, 2)
	expect("online")
	r.Lost(shard)
	b.SetRetained(value("of the next owner")[0])
	expect("of the next owner")
}
