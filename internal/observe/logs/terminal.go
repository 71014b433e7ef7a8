package logs

import (
	"io"
	"log/slog"
	"os"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/observe/mosqlog"
)

// readableTime is the format of the time on terminals, unless log_timestamp_format is set.
// Elsewhere it is the number of seconds since 1970, because programs read it.
const readableTime = "%Y-%m-%d %H:%M:%S"

// forTerminals returns the configuration of the lines on terminals.
func forTerminals(cfg config.Log) config.Log {
	if cfg.TimestampFormat == "" {
		cfg.TimestampFormat = readableTime
	}
	return cfg
}

// console returns the outlet for standard output or standard error.
func console(f *os.File, cfg config.Log) outlet {
	o := outlet{sink: mosqlog.Lines(f), console: true, terminal: terminal.Is(f)}
	if !cfg.JSON && terminal.HasColours(f) {
		o.sink = coloured{f}
	}
	return o
}

// coloured is a Sink that shows what is important in colours, and makes debug messages pale.
type coloured struct{ w io.Writer }

// WriteLine implements mosqlog.Sink.
func (c coloured) WriteLine(level slog.Level, line []byte) error {
	const red, yellow, pale, usual = "\x1b[31m", "\x1b[33m", "\x1b[2m", "\x1b[0m"
	colour := ""
	switch {
	case level >= mosqlog.LevelError:
		colour = red
	case level >= mosqlog.LevelWarning:
		colour = yellow
	case level < mosqlog.LevelSubscribe:
		colour = pale
	}
	if colour != "" {
		line = append([]byte(colour), line[:len(line)-1]...)
		line = append(line, usual+"\n"...)
	}
	_, err := c.w.Write(line)
	return err
}
