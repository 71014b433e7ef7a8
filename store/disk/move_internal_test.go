package disk

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/store"
)

func TestACopyOfAStoreAsForAnotherVolumeOpensWhole(t *testing.T) {
	from, to := filepath.Join(t.TempDir(), "from"), filepath.Join(t.TempDir(), "to")
	content := &Content{Retained: []*store.Message{{Topic: "door", Payload: []byte("shut")}}}
	if err := Import(from, content, NewFolder{}); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(copyStore(from, to), os.RemoveAll(from)); err != nil {
		t.Fatal(err)
	}
	r, err := Glance(to)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	err = r.Retained(func(m *store.Message) error {
		got = string(m.Payload)
		return nil
	})
	if err := errors.Join(err, r.Close()); err != nil || got != "shut" {
		t.Errorf("the copy has %q: %v", got, err)
	}
}
