package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/lib/failover"
)

// maxProbes is the largest number of seeds that get a client each. With more, the library chooses.
const maxProbes = 16

// seeds are the servers of the configuration, which tell the client about the cluster. The library
// takes them in turns, and waits ten seconds each time that it comes to a silent one. So it gets
// only one that has just answered.
type seeds struct {
	all     []string
	history failover.History
	turn    chan struct{} // full during a search, which owns the fields below
	chosen  string
	user    *client // the client that has got chosen
}

// ping checks that the cluster answers, and gives the client the seed that has answered.
func (c *connector) ping(ctx context.Context) error {
	s := &c.seeds
	if len(s.all) == 1 || len(s.all) > maxProbes {
		return c.client.Load().Ping(ctx)
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	seed, err := failover.Search[string]{Servers: s.all, Try: c.probe}.First(ctx, &s.history)
	user := c.client.Load()
	if err != nil || seed == s.chosen && user == s.user {
		return err
	}
	s.chosen, s.user = seed, user
	return user.UpdateSeedBrokers(seed)
}

// probe returns the seed if it answers a client of its own.
func (c *connector) probe(ctx context.Context, seed string) (string, error) {
	probe, err := c.clientWith(append(slices.Clip(c.options), kgo.SeedBrokers(seed)))
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithCancel(ctx)
	closed := make(chan struct{})
	context.AfterFunc(ctx, func() { // the library's handshake does not end with the context
		probe.Close()
		close(closed)
	})
	err = probe.Ping(ctx)
	cancel()
	<-closed
	return seed, err
}
