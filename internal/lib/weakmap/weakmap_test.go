package weakmap

import (
	"runtime"
	"testing"
)

func TestMapForgetsOnlyWhatNothingRefersTo(t *testing.T) {
	var m Map[int, [64]byte]
	kept := new([64]byte)
	m.Put(0, kept)
	for key := 1; key <= 20*minPruneAt; key++ {
		m.Put(key, new([64]byte))
		if key%minPruneAt == 0 {
			runtime.GC()
		}
	}
	if m.Get(0) != kept || m.Get(1) != nil || len(m.Values()) != 1 {
		t.Errorf("got %d values, want only the one that is in use", len(m.Values()))
	}
	if len(m.byKey) > 4*minPruneAt {
		t.Errorf("%d entries are left for one value", len(m.byKey))
	}
	m.Delete(0)
	if m.Get(0) != nil {
		t.Error("a deleted value is found")
	}
	runtime.KeepAlive(kept)
}
