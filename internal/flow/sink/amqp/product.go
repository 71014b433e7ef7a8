package amqp

import (
	"context"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	return []sink.Product{{
		Name: "RabbitMQ", Type: "amqp",
		Connector: []sink.ProductKey{
			sink.Required("url", "URL", "amqp://user@host:5672/vhost"), sink.PasswordKey,
		},
		Action: []sink.ProductKey{
			sink.Optional("exchange", "Exchange", "amq.topic"),
			sink.Optional("routing_key", "Routing key", "plant"), sink.BodyKey("body"),
		},
	}}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	if err := c.slots.Acquire(ctx); err != nil {
		return false, err
	}
	defer c.slots.Release()
	ch, err := c.take(ctx)
	if err == nil {
		c.release(ch)
	}
	return true, err
}
