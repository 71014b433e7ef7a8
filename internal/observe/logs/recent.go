package logs

import (
	"bytes"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/observe/mosqlog"
)

// The last lines of a log stay in memory, for operators. A longer line is cut.
const (
	// MaxRecent is how many lines stay.
	MaxRecent     = 1000
	maxRecentLine = 1000 // bytes
)

// Line is a line of the log.
type Line struct {
	Seq   uint64    `json:"seq"` // counts the lines since the start
	Time  time.Time `json:"time"`
	Level string    `json:"level" enum:"error,warning,notice,information,debug"`
	Text  string    `json:"text"` // as it was written
}

// recent is a sink that keeps the last lines. Whoever has caused the most loses the oldest.
type recent struct {
	mu    sync.Mutex
	lines fairbuf.Ring[Line]
	seq   uint64
}

// WriteLine implements mosqlog.Sink.
func (r *recent) WriteLine(level slog.Level, text []byte) error {
	return r.WriteLineOf("", level, text)
}

// WriteLineOf implements mosqlog.SharedSink.
func (r *recent) WriteLineOf(owner string, level slog.Level, text []byte) error {
	text = bytes.TrimSuffix(text, []byte("\n"))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.seq++
	text = text[:min(len(text), maxRecentLine)]
	r.lines.Add(owner, Line{r.seq, time.Now().UTC(), levelName(level), string(text)}, MaxRecent)
	return nil
}

func levelName(level slog.Level) string {
	switch {
	case level >= mosqlog.LevelError:
		return "error"
	case level >= mosqlog.LevelWarning:
		return "warning"
	case level >= mosqlog.LevelNotice:
		return "notice"
	case level >= mosqlog.LevelInformation:
		return "information"
	}
	return "debug"
}

// Recent returns the last lines of the log that a logger belongs to, but only those after the line
// with the number after, and at most limit of them. The newest is the last one. For the logger of
// another log there are none.
func Recent(log *slog.Logger, after uint64, limit int) []Line {
	h, ok := log.Handler().(handler)
	if !ok {
		return nil
	}
	r := &h.log.recent
	r.mu.Lock()
	found := r.lines.Values()
	r.mu.Unlock()
	found = slices.DeleteFunc(found, func(l Line) bool { return l.Seq <= after })
	return found[max(len(found)-limit, 0):]
}
