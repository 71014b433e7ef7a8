package partition

import (
	"testing"

	"github.com/uniomq/unio/broker/internal/lookup"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/store"
)

func newIndex() (x *Index) {
	x = NewIndex(retained.NewSet(func(name string, _, _ *retained.Entry) { x.Note(name) }))
	return x
}

func TestADroppedShardIsCountedAndAskedFor(t *testing.T) {
	t.Parallel()
	x, shard := newIndex(), store.ShardOf("a")
	m := &store.Message{Topic: "a", Payload: []byte("12")}
	x.Put(m)
	x.Drop(shard, Size{Messages: 5})
	if here, total := x.Sizes(shard); here != (Size{}) || total.Messages != 5 || !x.Lacks("a") {
		t.Errorf("it has %+v of %+v", here, total)
	}
	request := lookup.Request{Op: lookup.Match, Name: "#"}
	if page := x.Search(&request); len(page.Entries) > 0 || !request.Shards.Has(shard) {
		t.Errorf("it finds %+v, and asks for %v", page, request.Shards)
	}
	if _, ok := x.Answer(&request); ok {
		t.Error("it answers for a shard that it lacks")
	}
	x.Replace(shard, []*store.Message{m})
	if page, ok := x.Answer(&request); !ok || len(page.Entries) != 1 {
		t.Errorf("it answers %+v, %t", page, ok)
	}
	if _, total := x.Sizes(shard); total != (Size{1, 1, 2}) {
		t.Errorf("the cluster has %+v", total)
	}
}
