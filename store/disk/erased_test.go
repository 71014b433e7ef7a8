//go:build unix

package disk_test

import (
	"bytes"
	"crypto/rand"
	"path/filepath"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

func TestABackupLacksTheBytesOfWhatWasErased(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "store")
	s := serving(t, dir)
	put := func(tx *store.Tx, table, key string, data []byte) {
		if err := tx.Put(table, key, data); err != nil {
			t.Error(err)
		}
	}
	// The compaction of each round moves the next secret from the log into a table.
	secrets := []string{rand.Text(), rand.Text(), rand.Text(), rand.Text()}
	committed(t, s, func(tx *store.Tx) {
		for i, secret := range secrets {
			put(tx, "t", string(rune('a'+i)), []byte(secret))
		}
	})
	backup := asked(t, dir)
	for i, secret := range secrets {
		if !bytes.Contains(backup, []byte(secret)) {
			t.Fatalf("the search does not find secret %d before its erasure", i)
		}
		committed(t, s, func(tx *store.Tx) {
			tx.Delete("t", string(rune('a'+i)))
			put(tx, format.ErasureTable, "k", format.NewErasure())
		})
		for range 2 {
			backup = asked(t, dir)
			if bytes.Contains(backup, []byte(secret)) {
				t.Errorf("a later backup has secret %d", i)
			}
		}
		// It has the other secrets, and the value that notes the erasure.
		if got := contents(t, restored(t, backup)); len(got) != len(secrets)-i {
			t.Errorf("the backup has %q", got)
		}
	}
}
