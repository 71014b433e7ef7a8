package mosqlog

import (
	"context"
	"log/slog"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/reason"
)

// event logs a line about an event of a client. In JSON it has the details as fields. If something
// has gone wrong, the fields client, reason, option and limit are always there, even if they are
// empty, so that a program can rely on them.
func (o *Observer) event(
	level slog.Level, c *broker.Client, r *reason.Reason, topic, line string,
) {
	attrs := append(make([]slog.Attr, 0, 12), field("event", string(r.Event)))
	known := describe(c)
	if r.Cause == "" {
		attrs = appendKnown(attrs, known[:]...)
	} else {
		attrs = append(attrs, known[0])
		attrs = appendKnown(attrs, known[1:]...)
		attrs = appendKnown(attrs, field("cause", r.Cause), field("by", r.By))
		attrs = append(attrs, field("reason", r.Text), field("option", r.Option),
			field("limit", r.Limit))
	}
	attrs = appendKnown(attrs, field("topic", topic))
	o.log.LogAttrs(context.Background(), level, line, attrs...)
}

// describe returns the fields that say who a client is.
func describe(c *broker.Client) [5]slog.Attr {
	if c == nil {
		c = &broker.Client{}
	}
	address := ""
	if c.RemoteAddr != nil {
		address = c.RemoteAddr.String()
	}
	return [...]slog.Attr{
		field("client", c.ID), field("user", c.Username), field("address", address),
		field("listener", c.Listener), field("tenant", c.TenantName()),
	}
}

// field returns an attribute that appears only in JSON.
func field(key, value string) slog.Attr { return slog.Any(key, detail(value)) }

// appendKnown appends the fields that are not empty.
func appendKnown(attrs []slog.Attr, fields ...slog.Attr) []slog.Attr {
	for _, f := range fields {
		if f.Value.Any() != detail("") {
			attrs = append(attrs, f)
		}
	}
	return attrs
}
