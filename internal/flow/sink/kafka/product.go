package kafka

import (
	"context"

	"github.com/uniomq/unio/internal/flow/sink"
)

// Products describes the keys.
func Products() []sink.Product {
	return []sink.Product{{
		Name: "Kafka", Type: "kafka",
		Connector: []sink.ProductKey{
			sink.Required("servers", "Bootstrap servers", []string{"kafka:9092"}), sink.TLSKey,
			sink.Optional("sasl", "SASL mechanism", "scram-sha-256"),
			sink.UsernameKey, sink.PasswordKey,
		},
		Action: []sink.ProductKey{
			sink.Required("topic", "Topic", "plant"), sink.Optional("key", "Key", "${clientid}"),
			sink.BodyKey("value"),
		},
	}}
}

// Ping implements sink.Pinger.
func (c *connector) Ping(ctx context.Context) (bool, error) {
	return true, c.ping(ctx)
}
