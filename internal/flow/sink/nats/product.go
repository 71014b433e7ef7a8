package nats

import (
	"context"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	return []sink.Product{{
		Name: "NATS", Type: "nats",
		Connector: []sink.ProductKey{
			sink.Required("url", "URL", "nats://host:4222"),
			sink.UsernameKey, sink.PasswordKey, sink.TokenKey,
		},
		Action: []sink.ProductKey{
			sink.Required("subject", "Subject", "plant"), sink.BodyKey("data"),
			sink.Optional("jetstream", "Wait for JetStream", false),
		},
	}}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	if err := c.slots.Acquire(ctx); err != nil {
		return false, err
	}
	defer c.slots.Release()
	l, err := c.take(ctx)
	if err == nil {
		c.release(l)
	}
	return true, err
}
