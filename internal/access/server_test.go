package access_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access"
	"github.com/uniomq/unio/internal/access/control"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
)

// server is a broker on Unix sockets with the parts that decide about its clients. It has no other
// parts of a unio.Server.
type server struct {
	*access.Access
	broker  *broker.Broker
	log     *slog.Logger
	parts   part.List
	sockets []net.Listener
}

// makeServer returns a server without a configuration.
func makeServer(log *slog.Logger) *server {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	b := broker.Make()
	endpoints := control.New(b)
	a := access.New(log, b, endpoints, files.Alone{})
	observer := mosqlog.NewObserver(log, reason.New(config.Default()), true)
	observer.TellDenials(a.Why)
	e := brokerpart.New(brokerpart.Options{
		Log: log, Broker: b,
		Hooks: func(*config.Config) broker.Options {
			return broker.Options{
				Authenticator: a.Authenticator, Authorizer: a.Authorizer,
				Interceptors: []broker.Interceptor{endpoints},
				Events:       broker.Tee(observer.Events(false), broker.Events{Denied: a.Denied}),
			}
		},
	})
	return &server{Access: a, broker: b, log: log, parts: part.List{a, a.Audit, e}}
}

// start starts a server that ends with the test.
func start(t *testing.T, cfg *config.Config, log *slog.Logger) *server {
	t.Helper()
	s := makeServer(log)
	if err := errors.Join(s.Reload(cfg), s.parts.Start()); err != nil {
		t.Fatal(err)
	}
	s.parts = append(s.parts, access.NewReview(s.log, s.broker, s.Access))
	for _, l := range cfg.Listeners {
		socket, err := net.Listen("unix", l.Path)
		if err != nil {
			t.Fatal(err)
		}
		s.sockets = append(s.sockets, socket)
		brokertest.ServeListener(t, s.broker, socket, broker.ListenerOptions{Name: l.Name()})
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
		defer cancel()
		if err := s.parts.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	return s
}

// Reload puts a configuration in force.
func (s *server) Reload(cfg *config.Config) error {
	p, err := s.parts.Prepare(cfg)
	if err != nil {
		return err
	}
	p.Use()
	return nil
}

func (s *server) mustReload(t *testing.T, cfg *config.Config) {
	t.Helper()
	if err := s.Reload(cfg); err != nil {
		t.Fatal(err)
	}
}

// Broker returns the engine.
func (s *server) Broker() *broker.Broker { return s.broker }

// Addrs returns where the listeners of the configuration are.
func (s *server) Addrs() (all []net.Addr) {
	for _, l := range s.sockets {
		all = append(all, l.Addr())
	}
	return all
}

// check looks at the files that a configuration names.
func check(cfg *config.Config) ([]config.Warning, error) {
	p, err := access.Check(files.Alone{}).Prepare(cfg)
	if err != nil {
		return nil, err
	}
	p.Discard()
	return p.Warnings, nil
}
