package mosqlog

import (
	"context"
	"log/slog"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/observe/reason"
)

// Clients choose most of a line about an event. These are the largest sizes, in bytes, of its
// message and of each field.
const (
	maxEventLine = 2000
	maxField     = 1024
)

// A textHandler is a slog.Handler that can tell whether it hides the fields of an event.
type textHandler interface{ WritesText() bool }

// event logs a line about an event of a client. Each connection has three such lines, so it does
// not look for its caller, and makes no field that the log would hide.
func (o *Observer) event(
	level slog.Level, c *broker.Client, r *reason.Reason, topic, line string,
) {
	if !o.takes(level) {
		return
	}
	record := slog.NewRecord(time.Now(), level, clip.Middle(line, maxEventLine), 0)
	record.AddAttrs(field("event", string(r.Event)))
	handler := o.log.Handler()
	if text, tells := handler.(textHandler); !tells || !text.WritesText() {
		addFields(&record, c, r, topic)
	} else if c != nil && c.Tenant != nil {
		record.AddAttrs(Tenant(c.TenantName())) // The line counts for its tenant.
	}
	_ = handler.Handle(context.Background(), record) // The log reports its lost lines itself.
}

// addFields adds the details of an event, as JSON has them. If something has gone wrong, the fields
// client, reason, option and limit are always there, even if they are empty, so that a program can
// rely on them.
func addFields(record *slog.Record, c *broker.Client, r *reason.Reason, topic string) {
	attrs := make([]slog.Attr, 0, 12)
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
	record.AddAttrs(appendKnown(attrs, field("topic", topic))...)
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
func field(key, value string) slog.Attr { return slog.Any(key, detail(clip.End(value, maxField))) }

// Tenant returns the attribute that makes a line count for a tenant. It appears only in JSON.
func Tenant(name string) slog.Attr { return field("tenant", name) }

// ownerOf returns for whom a record counts in a SharedSink.
func ownerOf(r *slog.Record) string {
	var event, tenant string
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "event":
			event = valueText(a.Value)
		case "tenant":
			tenant = valueText(a.Value)
		}
		return true
	})
	if reason.Event(event) == reason.Opened { // it may become the connection of any tenant
		return reason.Strangers
	}
	return reason.Owner(reason.Event(event), tenant)
}

// valueText is v.String, which would allocate for a detail.
func valueText(v slog.Value) string {
	if d, ok := v.Any().(detail); ok {
		return string(d)
	}
	return v.String()
}

// appendKnown appends the fields that are not empty.
func appendKnown(attrs []slog.Attr, fields ...slog.Attr) []slog.Attr {
	for _, f := range fields {
		if f.Value.Any() != detail("") {
			attrs = append(attrs, f)
		}
	}
	return attrs
}
