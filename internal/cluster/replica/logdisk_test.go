package replica

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestAFailureOfTheLogsIsReportedOnce(t *testing.T) {
	t.Parallel()
	var reported []error
	var d logDisk
	err := d.open(&Options{
		Dir: "logs", FS: vfs.NewMem(), Log: slog.New(slog.DiscardHandler),
		Failed: func(err error) { reported = append(reported, err) },
	})
	if err != nil {
		t.Fatal(err)
	}
	first := errors.New("first")
	d.fail(first)
	d.fail(errors.New("second"))
	if len(reported) != 1 || !errors.Is(reported[0], first) {
		t.Errorf("reported: %v", reported)
	}
	d.failed.Store(false) // Otherwise close leaves the database open.
	d.spool.Stop()
	if err := d.close(); err != nil {
		t.Error(err)
	}
}
