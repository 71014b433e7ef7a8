// Package mosqlog writes log lines in the format of Mosquitto. Programs that read Mosquitto's log
// can therefore read Unio's log, too:
//
//	1700000000: New client connected from 127.0.0.1:5555 as sensor (p5, c0, k42, u'bob').
//
// [Handler] is a slog.Handler. It selects records by log type, formats the time, and writes each
// record as one line of text or JSON to each [Sink]. An [Observer] logs the events of the engine.
// The package opens no files and starts no goroutines.
package mosqlog

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/clip"
)

// The levels of records. Each corresponds to a log type of Mosquitto. The levels that slog has,
// too, have the values of slog.
const (
	LevelDebug       = slog.LevelDebug
	LevelSubscribe   = slog.Level(-2)
	LevelUnsubscribe = slog.Level(-1)
	LevelInformation = slog.LevelInfo
	LevelNotice      = slog.Level(2)
	LevelWarning     = slog.LevelWarn
	LevelError       = slog.LevelError
)

// logType returns the log type of a level.
func logType(level slog.Level) config.LogType {
	switch {
	case level >= LevelError:
		return config.LogError
	case level >= LevelWarning:
		return config.LogWarning
	case level >= LevelNotice:
		return config.LogNotice
	case level >= LevelInformation:
		return config.LogInformation
	case level == LevelUnsubscribe:
		return config.LogUnsubscribe
	case level == LevelSubscribe:
		return config.LogSubscribe
	}
	return config.LogDebug
}

// Handler writes each record as one line, to one sink after the other. Any number of goroutines may
// use it.
type Handler struct {
	out    *output
	attrs  []byte // the attributes of WithAttrs, as text
	fields []byte // the same attributes, as JSON
	prefix string // the group names of WithGroup, which precede the keys of attributes
}

// A Sink receives lines. Each line ends in a newline and is valid only during the call. Calls do
// not overlap.
type Sink interface {
	WriteLine(level slog.Level, line []byte) error
}

// A SharedSink is a Sink with bounded room, which it shares between those who cause lines. The
// owner is a tenant, reason.Strangers, or empty for the broker and its own clients.
type SharedSink interface {
	Sink
	WriteLineOf(owner string, level slog.Level, line []byte) error
}

// maxText is the largest size of a message or of the value of an attribute, in bytes. It fits a
// stack trace.
const maxText = 16 << 10

// Lines returns a Sink that writes each line to w. It ignores the level.
func Lines(w io.Writer) Sink { return lines{w} }

type lines struct{ w io.Writer }

func (l lines) WriteLine(_ slog.Level, line []byte) error { return l.WriteLines(line) }

// WriteLines implements logqueue.TextSink.
func (l lines) WriteLines(text []byte) error {
	_, err := l.w.Write(text)
	return err
}

// output is shared by a Handler and all Handlers that WithAttrs and WithGroup derive from it.
type output struct {
	state atomic.Pointer[state] // Set replaces it while holding mu

	mu   sync.Mutex // held while a line is formatted and written
	line []byte     // the memory of the last line, for the next one
}

// state holds what Set can replace.
type state struct {
	log   config.Log
	sinks []Sink
}

var _ slog.Handler = (*Handler)(nil)

// New returns a Handler that writes to w. log says which records are written, and in which format.
// The destinations in log are not used.
func New(w io.Writer, log config.Log) *Handler { return NewHandler(log, Lines(w)) }

// NewHandler is like New, for several sinks.
func NewHandler(log config.Log, sinks ...Sink) *Handler {
	h := &Handler{out: &output{}}
	h.Set(log, sinks...)
	return h
}

// Set replaces the arguments of NewHandler. This also applies to all Handlers that were derived
// from h. After Set has returned, the previous sinks are no longer used.
func (h *Handler) Set(log config.Log, sinks ...Sink) {
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	h.out.state.Store(&state{log, sinks})
}

// Enabled reports whether records of this level are written to at least one sink.
func (h *Handler) Enabled(_ context.Context, level slog.Level) bool {
	s := h.out.state.Load()
	return len(s.sinks) > 0 && s.log.Types&logType(level) != 0
}

// WritesText reports whether the lines are in Mosquitto's format, and not JSON.
func (h *Handler) WritesText() bool { return !h.out.state.Load().log.JSON }

// Handle writes one line with the time, the message and the attributes. Errors and warnings begin
// with "Error: " or "Warning: ". Control characters are escaped, because a client could otherwise
// send a name that looks like another log line. If one sink fails, the others still get the line.
func (h *Handler) Handle(_ context.Context, r slog.Record) error {
	r.Message = clip.Middle(r.Message, maxText)
	owner := ownerOf(&r)
	h.out.mu.Lock()
	defer h.out.mu.Unlock()
	s := h.out.state.Load()
	line := h.out.line[:0]
	if s.log.JSON {
		line = h.appendObject(line, r)
	} else {
		line = h.appendText(line, s.log, r)
	}
	line = append(escapeImitations(line, &r, s.log.JSON), '\n')
	h.out.line = line
	if cap(line) > maxKept {
		h.out.line = nil
	}
	var errs []error
	for _, sink := range s.sinks {
		if err := write(sink, owner, r.Level, line); err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

func write(sink Sink, owner string, level slog.Level, line []byte) error {
	if shared, ok := sink.(SharedSink); ok {
		return shared.WriteLineOf(owner, level, line)
	}
	return sink.WriteLine(level, line)
}

// appendText appends a record in Mosquitto's format.
func (h *Handler) appendText(line []byte, log config.Log, r slog.Record) []byte {
	if log.Timestamp && !r.Time.IsZero() {
		line = appendTime(line, r.Time, log.TimestampFormat)
		line = append(line, ": "...)
	}
	switch {
	case r.Level >= LevelError:
		line = append(line, "Error: "...)
	case r.Level >= LevelWarning:
		line = append(line, "Warning: "...)
	}
	line = appendMessage(line, r.Message)
	line = append(line, h.attrs...)
	r.Attrs(func(a slog.Attr) bool {
		line = appendAttr(line, h.prefix, a)
		return true
	})
	return line
}

// maxKept is the largest line, in bytes, whose memory is used again.
const maxKept = maxText / 2

// WithAttrs returns a Handler that adds the attributes to each line.
func (h *Handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	with := *h
	with.attrs, with.fields = slices.Clip(h.attrs), slices.Clip(h.fields)
	for _, a := range attrs {
		with.attrs = appendAttr(with.attrs, h.prefix, a)
		with.fields = appendField(with.fields, h.prefix, a)
	}
	return &with
}

// WithGroup returns a Handler that writes the name before the keys of its attributes.
func (h *Handler) WithGroup(name string) slog.Handler {
	if name == "" {
		return h
	}
	with := *h
	with.prefix += name + "."
	return &with
}

// appendTime appends the time in a format of strftime(3). If format is empty, it appends the
// seconds since 1970.
func appendTime(line []byte, t time.Time, format string) []byte {
	if format == "" {
		return strconv.AppendInt(line, t.Unix(), 10)
	}
	return appendStrftime(line, t, format)
}

// appendAttr appends " key=value". For a group, it does so for each attribute in it.
func appendAttr(line []byte, prefix string, a slog.Attr) []byte {
	v := a.Value.Resolve()
	if v.Kind() == slog.KindGroup {
		if a.Key != "" {
			prefix += a.Key + "."
		}
		for _, in := range v.Group() {
			line = appendAttr(line, prefix, in)
		}
		return line
	}
	if _, hidden := v.Any().(detail); hidden || a.Equal(slog.Attr{}) {
		return line
	}
	line = append(line, ' ')
	line = appendClean(line, prefix+a.Key)
	line = append(line, '=')
	return strconv.AppendQuote(line, clip.End(v.String(), maxText))
}
