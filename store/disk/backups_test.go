package disk

import (
	"errors"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestABackupIsRefusedWhileWritesWaitOrAnotherOneRuns(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	b := backups{
		db: openDatabase(t, fs), dir: "store", fs: fs, failed: func() error { return nil },
		behind: func() error { return ErrNoRoom },
	}
	var second error
	b.isBehind = func() bool {
		second = b.create(nil)
		return true
	}
	if err := b.create(nil); !errors.Is(err, ErrNoRoom) {
		t.Errorf("the first one returns %v", err)
	}
	if second == nil || !strings.Contains(second.Error(), "another backup") {
		t.Errorf("the second one returns %v", second)
	}
}

func TestDamageIsKeptUntilACheckFindsNone(t *testing.T) {
	t.Parallel()
	b := backups{log: slog.New(slog.DiscardHandler)}
	for i, step := range []struct {
		found     error
		isDamaged bool
	}{{io.EOF, false}, {ErrDamaged, true}, {io.EOF, true}, {nil, false}} {
		err := b.noteDamage(step.found)
		if !errors.Is(err, step.found) || (b.damaged.Load() != nil) != step.isDamaged {
			t.Errorf("step %d: it returns %v, and keeps %v", i, err, b.damaged.Load())
		}
	}
}
