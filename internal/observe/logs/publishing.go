package logs

import (
	"context"
	"log/slog"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/part"
)

// Publishing is the part of a server that has the broker publish the server's log (log_dest topic).
// It finds the Log by its logger, or by one that was made of that with With or WithGroup. Other
// loggers have no lines to publish. The part starts after the listeners: what is logged before that
// is not published.
type Publishing struct {
	Log    *slog.Logger
	Broker *broker.Broker
}

// Prepare implements part.Part.
func (Publishing) Prepare(*config.Config) (part.Prepared, error) { return part.Prepared{}, nil }

// Start implements part.Part.
func (p Publishing) Start() error {
	if h, ok := p.Log.Handler().(handler); ok {
		h.log.PublishTo(p.Broker)
	}
	return nil
}

// Close implements part.Part. The broker goes on to publish lines until it has ended.
func (Publishing) Close(context.Context) error { return nil }

// handler is the handler of a Log's loggers. It leads from a logger to its Log.
type handler struct {
	slog.Handler
	log *Log
}

// WritesText spares a mosqlog.Observer the fields that only JSON has.
func (h handler) WritesText() bool { return h.log.handler.WritesText() }

// WithAttrs implements slog.Handler.
func (h handler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return handler{h.Handler.WithAttrs(attrs), h.log}
}

// WithGroup implements slog.Handler.
func (h handler) WithGroup(name string) slog.Handler {
	return handler{h.Handler.WithGroup(name), h.log}
}
