package redis

import (
	"context"
	"errors"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	return []sink.Product{{
		Name: "Redis", Type: "redis",
		Connector: []sink.ProductKey{
			sink.Required("url", "URL", "redis://host:6379/0"), sink.PasswordKey,
		},
		Action: []sink.ProductKey{
			sink.Required("command", "Command", []string{"XADD", "hot", "*", "temp", "${temp}"}),
		},
	}}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	if err := c.slots.Acquire(ctx); err != nil {
		return false, err
	}
	defer c.slots.Release()
	conn, err := c.dial(ctx)
	if err != nil {
		return false, err
	}
	_, err = redigo.DoContext(conn, ctx, "PING")
	return true, errors.Join(err, conn.Close())
}
