package flow

import (
	"strconv"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

func TestBirthsKeepTheirFormat(t *testing.T) {
	golden.Document(t, "births", format.FlowBirth, func(text []byte) ([]byte, error) {
		var b birthsOf
		if err := format.FlowBirth.Unmarshal(text, &b); err != nil {
			return nil, err
		}
		return format.FlowBirth.Marshal(b)
	})
}

func (b *births) born(name string, at int64, metrics []byte) {
	b.edit(name, func(one *birthsOf) bool { return one.Born(at, metrics) })
}

func TestBirthsHaveALimit(t *testing.T) {
	t.Parallel()
	b, metrics := new(births), make([]byte, 1<<20)
	for i := range 100 {
		b.born(strconv.Itoa(i), int64(1+i), metrics)
	}
	if len(b.all) != 15 || len(b.changed) != 15 || b.size > maxBirthBytes || b.all["99"] == nil {
		t.Errorf("%d births have %d bytes", len(b.all), b.size)
	}
}

// Another node may have missed a birth while it took over.
func TestStoredBirthsEndAtAGap(t *testing.T) {
	t.Parallel()
	s := memory.New()
	if err := s.Start(func([]any) {}, store.Recovery{}); err != nil {
		t.Fatal(err)
	}
	before := &births{id: "$flow/f/a"}
	before.born("t", 10, []byte("a"))
	if err := before.save(s); err != nil ||
		store.ShardOf(before.key("t")) != store.ShardOf(before.id) {
		t.Fatal(err, before.key("t"))
	}
	after := &births{id: before.id, gap: true, first: 20}
	if err := after.load(s, []string{"#"}, nil); err != nil {
		t.Fatal(err)
	}
	if h := after.all["t"]; string(h.Find(19, nil)) != "a" || h.Find(20, nil) != nil {
		t.Errorf("%+v", h)
	}
}
