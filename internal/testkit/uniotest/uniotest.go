// Package uniotest runs a whole node in the test's process. It links package unio and so every
// feature, which takes time: a test that needs only a broker.Broker uses brokertest.
package uniotest

import (
	"log/slog"
	"testing"

	"github.com/uniomq/unio"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/brokertest"
)

// Node is a running server. It is shut down at the end of the test, unless the test does so first.
type Node struct {
	*unio.Server
	// Admin is a client of the first admin socket. It is nil if the configuration names none.
	Admin *client.Client
}

// Start starts a node. log may be nil.
func Start(t testing.TB, cfg *config.Config, log *slog.Logger) *Node {
	t.Helper()
	n, err := TryStart(t, cfg, log)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// TryStart is like [Start], but returns the error of a node that refuses to run.
func TryStart(t testing.TB, cfg *config.Config, log *slog.Logger) (*Node, error) {
	s, err := unio.New(cfg, log)
	if err != nil {
		return nil, err
	}
	if err := brokertest.TryRun(t, s); err != nil {
		return nil, err
	}
	admin, err := adminClient(cfg)
	if err != nil {
		return nil, err
	}
	return &Node{Server: s, Admin: admin}, nil
}

func adminClient(cfg *config.Config) (*client.Client, error) {
	for _, l := range cfg.Admin.Listeners {
		if l.Path != "" {
			return client.New(client.Options{Socket: l.Path})
		}
	}
	return nil, nil
}
