package audit

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/lograte"
	"github.com/uniomq/unio/internal/observe/logqueue"
)

// fileMode gives only the owner access to a new file.
const fileMode = 0o600

// maxEvents is the largest number of events in one second. maxEach is the largest number of events
// of one kind about one client in a minute.
const (
	maxEvents = 500
	maxEach   = 60
)

// closeTimeout is how long Close and Reopen wait for a file that accepts no data.
const closeTimeout = 5 * time.Second

// Log is an audit log. Any number of goroutines may use it. Write does not wait for the file.
type Log struct {
	path    string
	failed  func(error)     // called with the error if an event cannot be written
	queue   *logqueue.Queue // the events that wait to be written to file
	handler *slog.Logger    // writes to queue
	all     lograte.Budget[struct{}]
	each    lograte.Budget[kind]
	// operators takes the place of both for what operators do, so that nobody else can hide it.
	operators lograte.Budget[kind]

	// mu guards the fields below. While a file is being opened, only the queue's goroutine waits
	// for it.
	mu     sync.Mutex
	file   *os.File
	made   bool // the file was created by root
	closed bool
}

// kind identifies the events that share a limit: those with the same name about the same client. If
// an event has no client, the address counts.
type kind struct{ event, who string }

// Open opens an audit log. failed is called with the error if an event cannot be written.
func Open(path string, failed func(error)) (*Log, error) {
	l := &Log{path: path, failed: failed}
	l.all.Each, l.all.All, l.all.Period = maxEvents, maxEvents, time.Second
	l.each.Each, l.each.All, l.each.Period = maxEach, 60*maxEvents, time.Minute
	l.operators.Each, l.operators.All, l.operators.Period = maxEach, 60*maxEvents, time.Minute
	if _, err := l.open(); err != nil {
		return nil, err
	}
	l.queue = logqueue.New(sink{l}, l.lost)
	l.handler = slog.New(slog.NewJSONHandler(entry{l.queue},
		&slog.HandlerOptions{ReplaceAttr: rename}))
	return l, nil
}

// open opens the file. It returns the previous file.
func (l *Log) open() (last *os.File, err error) {
	l.mu.Lock() // lock before the file is created: events that happen after it exists must be in it
	defer l.mu.Unlock()
	if l.closed {
		return nil, fmt.Errorf("open the audit log: %w", os.ErrClosed)
	}
	f, made, err := files.Append(l.path, fileMode)
	if err != nil {
		return nil, fmt.Errorf("open the audit log: %w", err)
	}
	last, l.file, l.made = l.file, f, made
	return last, nil
}

// Path returns the path of the file.
func (l *Log) Path() string {
	if l == nil {
		return ""
	}
	return l.path
}

// Reopen opens the file again. After an error the log keeps using the previous file.
func (l *Log) Reopen() error {
	if l == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = l.queue.Flush(ctx) // events that are still in the queue after this go to the new file
	last, err := l.open()
	if err != nil {
		return err
	}
	_ = l.queue.Flush(ctx) // after this, nothing uses last any more
	if err := last.Close(); err != nil {
		l.fail(fmt.Errorf("close the audit log's former file: %w", err))
	}
	return nil
}

// fail reports an error.
func (l *Log) fail(err error) {
	if l.failed != nil {
		l.failed(err)
	}
}

// lost counts events that could not be written to the file. The next event contains their number.
func (l *Log) lost(events int, _ error) { l.all.Refuse(events) }

// entry puts the lines of a slog handler into a queue.
type entry struct{ q *logqueue.Queue }

func (e entry) Write(p []byte) (int, error) { return len(p), e.q.WriteLine(slog.LevelInfo, p) }

// sink writes lines to the file. It reports errors.
type sink struct{ l *Log }

func (s sink) WriteLine(_ slog.Level, line []byte) error {
	s.l.mu.Lock()
	f := s.l.file
	s.l.mu.Unlock()
	_, err := f.Write(line)
	if err != nil {
		s.l.fail(fmt.Errorf("write to the audit log: %w", err))
	}
	return err
}

// rename removes the level and renames the message to event.
func rename(groups []string, a slog.Attr) slog.Attr {
	if len(groups) > 0 {
		return a
	}
	switch a.Key {
	case slog.LevelKey:
		return slog.Attr{}
	case slog.MessageKey:
		a.Key = "event"
	case slog.TimeKey:
		a.Value = slog.StringValue(a.Value.Time().UTC().Format(time.RFC3339Nano))
	}
	return a
}

// maxText is the largest length of a text in an event, in bytes. Clients choose their names.
const maxText = clip.Name

// cut shortens a text to maxText bytes.
func cut(a slog.Attr) slog.Attr {
	if a.Value.Kind() == slog.KindString {
		return slog.String(a.Key, clip.End(a.Value.String(), maxText))
	}
	return a
}

// Write queues an event. Attributes with an empty text are left out, and long texts are shortened.
// The value of a slog.LogValuer is computed only if the event is written. The limit for one kind of
// events is separate for each client. The client is the attribute client or, if it is missing, the
// attribute address. Events with an operator have a limit for each operator and operation instead.
// A tenant gets at most half of each limit that is shared.
func (l *Log) Write(event string, attrs ...slog.Attr) {
	if l == nil {
		return
	}
	ok, missing := l.take(event, attrs)
	if !ok {
		return
	}
	kept := make([]slog.Attr, 0, len(attrs)+1)
	for _, a := range attrs {
		a.Value = a.Value.Resolve()
		if a.Value.Kind() != slog.KindString || a.Value.String() != "" {
			kept = append(kept, cut(a))
		}
	}
	if missing > 0 {
		kept = append(kept, slog.Int("events_left_out", missing))
	}
	l.handler.LogAttrs(context.Background(), slog.LevelInfo, event, kept...)
}

// take reports whether an event is within the limits, and how many before it were not.
func (l *Log) take(event string, attrs []slog.Attr) (ok bool, missing int) {
	now := time.Now()
	if who := text(attrs, "operator"); who != "" {
		operation := kind{event + " " + text(attrs, "operation"), who}
		return l.operators.TakeFor(now, text(attrs, "operator_tenant"), operation)
	}
	tenant := text(attrs, "tenant")
	ok, hidden := l.each.TakeFor(now, tenant, kind{event, about(attrs)})
	if !ok {
		return false, 0
	}
	ok, missing = l.all.TakeFor(now, tenant, struct{}{})
	if !ok {
		l.each.Refuse(hidden)
	}
	return ok, missing + hidden
}

// text returns the value of an attribute, or nothing.
func text(attrs []slog.Attr, key string) string {
	if i := slices.IndexFunc(attrs, func(a slog.Attr) bool { return a.Key == key }); i >= 0 {
		return attrs[i].Value.String()
	}
	return ""
}

// about returns the client of an event, or its address if there is no client.
func about(attrs []slog.Attr) (who string) {
	for _, a := range attrs {
		switch {
		case a.Key == "client" && a.Value.String() != "":
			return a.Value.String()
		case a.Key == "address":
			who = a.Value.String()
		}
	}
	if host, _, err := net.SplitHostPort(who); err == nil {
		return host
	}
	return who
}

// GiveTo changes the owner of the file if Open has created it. The new owner must be able to open
// it again.
func (l *Log) GiveTo(uid, gid int) error {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.made {
		return nil
	}
	return l.file.Chown(uid, gid)
}

// Flush waits until all earlier events are in the file, or until ctx ends.
func (l *Log) Flush(ctx context.Context) error {
	if l == nil {
		return nil
	}
	return l.queue.Flush(ctx)
}

// Close closes the log. Later events are lost.
func (l *Log) Close() error {
	if l == nil {
		return nil
	}
	if n := l.all.Refused() + l.each.Refused() + l.operators.Refused(); n > 0 {
		l.handler.Info("closed", slog.Int("events_left_out", n))
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	err := l.queue.Close(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.closed {
		return err
	}
	l.closed = true
	return errors.Join(err, l.file.Close())
}
