package simdisk

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/internal/simulator/process"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// withFile calls a test with a file that has the synced text "synced".
func withFile(t *testing.T, seed uint64, test func(*testing.T, *Disk, vfs.File)) {
	synctest.Test(t, func(t *testing.T) {
		process.Begin(seed)
		d, err := New(t.TempDir(), 1<<20, time.Millisecond, seed)
		must(t, err)
		f, err := d.Mount().Create(filepath.Join(d.Mount().Dir(), "file"), "")
		must(t, err)
		defer f.Close()
		_, err = f.Write([]byte("synced"))
		must(t, errors.Join(err, f.Sync()))
		syncFolder(t, d.Mount(), ".")
		test(t, d, f)
	})
}

func syncFolder(t *testing.T, m *Mount, name string) {
	t.Helper()
	folder, err := m.OpenDir(filepath.Join(m.Dir(), name))
	must(t, err)
	must(t, errors.Join(folder.Sync(), folder.Close()))
}

// contentAfter writes twice without a sync, and returns what the next server finds.
func contentAfter(t *testing.T, seed uint64, powerCut bool) (content string) {
	withFile(t, seed, func(t *testing.T, d *Disk, f vfs.File) {
		_, overwriting := f.WriteAt([]byte("SY"), 0)
		_, appending := f.Write([]byte("+more"))
		must(t, errors.Join(overwriting, appending, d.Detach(powerCut)))
		_, err := f.Write([]byte(" from the dead"))
		must(t, err)
		data, err := os.ReadFile(filepath.Join(d.Mount().Dir(), "file"))
		must(t, err)
		content = string(data)
	})
	return content
}

func TestAKillKeepsAllWritesAndAPowerCutTheFirstOnes(t *testing.T) {
	const whole = "SYnced+more"
	outcomes := make(map[string]int)
	for seed := range uint64(30) {
		if got := contentAfter(t, seed, false); got != whole {
			t.Errorf("a kill has left %q", got)
		}
		outcomes[contentAfter(t, seed, true)]++
	}
	if len(outcomes) != 3 || outcomes["synced"]*outcomes["SYnced"]*outcomes[whole] == 0 {
		t.Errorf("power cuts have left %v", outcomes)
	}
}

func TestFaultsLastForTheirTime(t *testing.T) {
	withFile(t, 1, func(t *testing.T, d *Disk, f vfs.File) {
		d.Fill(0, time.Second)
		d.Fail(time.Second)
		if _, err := f.Write([]byte("x")); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("a write to a full disk gives %v", err)
		}
		if err := f.Sync(); !errors.Is(err, syscall.EIO) {
			t.Errorf("a sync of a failing disk gives %v", err)
		}
		d.Hang(time.Minute)
		began := time.Now()
		_, err := f.Write([]byte("x"))
		if took := time.Since(began); err != nil || took != time.Minute {
			t.Errorf("a write to a hung disk gives %v after %v", err, took)
		}
		must(t, f.Sync())
	})
}
