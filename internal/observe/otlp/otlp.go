// Package otlp sends spans to OpenTelemetry: how long a login took, and the way of a message
// through the broker. The protocol is OTLP over HTTP.
//
// A message of MQTT 5 carries its trace in the user properties traceparent and tracestate, as the
// headers of HTTP do (W3C Trace Context). The span of the broker continues the trace of the
// publisher, and subscribers get it as their traceparent.
//
// Spans wait in a queue of fixed size for one goroutine, which sends them. So the broker never
// waits for the collector. Spans that find no room are lost, and counted. The goroutine exists only
// while there is an endpoint, and ends with Close.
package otlp

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/textproto"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/limits/fairbuf"
	"github.com/uniomq/unio/internal/part"
)

// Spans is the part of a server that sends spans. It is the broker's Follower.
type Spans struct {
	Log     *slog.Logger
	version func() string

	settings atomic.Pointer[settings] // in force
	started  bool
	running  sync.WaitGroup
	done     chan struct{}   // closed by Close: no more spans come
	ctx      context.Context // of requests
	cancel   context.CancelFunc
	queue    chan span // nil: there was never an endpoint
	recent   recent

	mu     sync.Mutex    // guards queued
	queued fairbuf.Tally // the spans of each tenant in the queue

	sent, lost atomic.Int64
}

// settings are what a configuration says.
type settings struct {
	url    string // empty: there is no endpoint
	ratio  float64
	header http.Header
}

// New returns Spans that log to log. version returns that of the broker, from Start on.
func New(log *slog.Logger, version func() string) *Spans {
	s := &Spans{Log: log, version: version, done: make(chan struct{})}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.settings.Store(new(settings))
	return s
}

// Prepare implements part.Part.
func (s *Spans) Prepare(cfg *config.Config) (part.Prepared, error) {
	next := &settings{url: cfg.OTLP.URL, ratio: cfg.OTLP.SampleRatio}
	if path := cfg.OTLP.HeaderFile; path != "" && next.url != "" {
		header, err := readHeader(path)
		if err != nil {
			const option = "otlp_header_file"
			at := cfg.Origin(option, 0)
			return part.Prepared{}, config.Errors{
				{File: at.File, Line: at.Line, Option: option, Msg: err.Error()},
			}
		}
		next.header = header
	}
	return part.Prepared{Use: func() {
		s.settings.Store(next)
		s.begin()
	}}, nil
}

// readHeader reads a file with lines of the form NAME: VALUE.
func readHeader(path string) (http.Header, error) {
	f, err := files.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	text, err := files.ReadOpen(f, files.MaxSecret)
	if err != nil {
		return nil, err
	}
	text = append(bytes.TrimSpace(text), "\n\n"...)
	header, err := textproto.NewReader(bufio.NewReader(bytes.NewReader(text))).ReadMIMEHeader()
	if err != nil { // it quotes the line, which may have a secret
		return nil, fmt.Errorf("expected lines NAME: VALUE in %s", path)
	}
	return http.Header(header), nil
}

// Start implements part.Part.
func (s *Spans) Start() error {
	s.started = true
	s.begin()
	return nil
}

// begin starts the goroutine when it is needed for the first time.
func (s *Spans) begin() {
	if s.started && s.queue == nil && s.settings.Load().url != "" {
		s.queue = make(chan span, queueSize)
		s.running.Go(func() { newExporter(s).run() })
	}
}

// Close implements part.Part. It sends the last spans, for which it waits lastTime at most.
func (s *Spans) Close(context.Context) error {
	close(s.done)
	defer time.AfterFunc(lastTime, s.cancel).Stop()
	s.running.Wait()
	s.cancel()
	return nil
}

// Follower returns what the broker tells about logins and messages. Without an endpoint it is nil.
func (s *Spans) Follower() broker.Follower {
	if s.settings.Load().url == "" {
		return nil
	}
	return s
}

// Counts returns how many spans were sent, and how many were lost.
func (s *Spans) Counts() (sent, lost int64) { return s.sent.Load(), s.lost.Load() }
