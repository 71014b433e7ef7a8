package access

import (
	"context"
	"log/slog"
	"sync"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/audit"
	"github.com/uniomq/unio/internal/part"
)

// AuditLog is the part of a server that writes security events. A reload may replace its audit log.
type AuditLog struct {
	log    *slog.Logger
	failed func(error) // called with the error if an event cannot be written

	// mu guards l. It is held while an event is queued, but never while something waits for the
	// file.
	mu sync.RWMutex
	l  *audit.Log // nil if there is no audit log
}

// Prepare implements part.Part. If the path has not changed, the file is opened again. If this
// fails, the log keeps using the open file. The reload must continue, because it may exclude a
// client.
func (a *AuditLog) Prepare(cfg *config.Config) (part.Prepared, error) {
	if a.path() == cfg.AuditLog {
		return part.Prepared{Use: func() {
			if err := a.Reopen(); err != nil {
				a.log.Error(err.Error() + "; security events keep going to the open file, even " +
					"if it was renamed")
			}
		}}, nil
	}
	var next *audit.Log
	if cfg.AuditLog != "" {
		var err error
		if next, err = audit.Open(cfg.AuditLog, a.failed); err != nil {
			return part.Prepared{}, err
		}
	}
	use := func() {
		if err := a.replace(next); err != nil {
			a.log.Error("close the audit log: " + err.Error())
		}
	}
	// Nothing was written to it.
	return part.Prepared{Use: use, Discard: func() { _ = next.Close() }}, nil
}

// Start implements part.Part.
func (*AuditLog) Start() error { return nil }

// Close implements part.Part.
func (a *AuditLog) Close(context.Context) error { return a.replace(nil) }

func (a *AuditLog) path() string { return a.current().Path() }

// On reports whether events are written.
func (a *AuditLog) On() bool { return a.current() != nil }

// current returns the current log, or nil if there is none.
func (a *AuditLog) current() *audit.Log {
	a.mu.RLock()
	defer a.mu.RUnlock()
	return a.l
}

// Write writes an event. It does nothing if there is no log.
func (a *AuditLog) Write(event string, attrs ...slog.Attr) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	a.l.Write(event, attrs...)
}

// Reopen opens the file again, after a program has rotated it.
func (a *AuditLog) Reopen() error { return a.current().Reopen() }

// replace replaces the log and closes the previous one.
func (a *AuditLog) replace(l *audit.Log) error {
	a.mu.Lock()
	old := a.l
	a.l = l
	a.mu.Unlock()
	return old.Close()
}

// GiveTo changes the owner of the file if the broker has created it. The new owner must be able to
// open it again.
func (a *AuditLog) GiveTo(uid, gid int) error { return a.current().GiveTo(uid, gid) }
