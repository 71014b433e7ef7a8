package kafka

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow/sink"
)

// NewClient returns a further client with the servers and the login of a connector. The caller
// closes it.
func NewClient(to sink.Connector, more ...kgo.Opt) (*kgo.Client, error) {
	c, ok := to.(*connector)
	if !ok {
		return nil, errors.New("expected a connector of the type kafka")
	}
	next, err := c.clientWith(slices.Concat(c.options, more))
	return next.Client, err
}

// Writes implements flowfile.Producer. Two connectors with a common server reach the same cluster.
func (a *action) Writes(to sink.Connector, topic string) bool {
	other, ok := to.(*connector)
	if !ok || a.topic == nil || !slices.Equal(a.topic.Texts(), []string{topic}) {
		return false
	}
	return slices.ContainsFunc(a.seeds.all,
		func(server string) bool { return slices.Contains(other.seeds.all, server) })
}
