package keyring

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func keyOf(letter string) string { return strings.Repeat(letter, minKey) }

// ringWith returns a Ring whose file has one key.
func ringWith(t *testing.T, key string) *Ring {
	t.Helper()
	k := new(Ring)
	k.Use(filepath.Join(t.TempDir(), "flow.key"))
	_, err := k.Add(key)
	must(t, err)
	return k
}

func takes(t *testing.T, k *Ring, offered string, want ...string) {
	t.Helper()
	_, err := k.Take([]string{offered})
	must(t, err)
	got, err := Read(k.File())
	must(t, err)
	if !slices.Equal(got, want) {
		t.Errorf("the file has %q, want %q", got, want)
	}
}

func TestAFileIsNotReplacedWhileAnOperatorWritesIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old, restored := keyOf("a"), keyOf("b")
		k := ringWith(t, old)
		editor, err := os.Create(k.File())
		must(t, err)
		takes(t, k, old)
		_, err = editor.WriteString(old + "\n" + restored + "\n")
		must(t, err)
		must(t, editor.Close())
		takes(t, k, old, old, restored)
	})
}

func TestLostKeysComeBackAfterAWhileAndNewOnesAreStoredAtOnce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old, fresh := keyOf("a"), keyOf("b")
		k := ringWith(t, old)
		must(t, os.Remove(k.File()))
		takes(t, k, old)
		time.Sleep(editTime)
		takes(t, k, old, old)
		must(t, os.Remove(k.File()))
		takes(t, k, fresh, old, fresh)
	})
}
