// Package brokertest runs a broker.Broker until the end of a test. It does not link package unio,
// so it suits the tests of the broker's parts. It also works in a bubble of testing/synctest.
//
// A test may shut the broker down earlier. What must end before the broker registers its cleanup
// after it.
package brokertest

import (
	"context"
	"errors"
	"net"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// New returns a broker that serves no listener yet.
func New(t testing.TB, o broker.Options) *broker.Broker {
	t.Helper()
	b, err := broker.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { shutDown(t, b) })
	return b
}

// Start returns a new broker that serves a listener.
func Start(t testing.TB, o broker.Options, l net.Listener) *broker.Broker {
	t.Helper()
	b := New(t, o)
	Serve(t, b, l)
	return b
}

// Serve has a broker serve a listener. At the end of the test it shuts the broker down, and checks
// that nothing else has ended the serving.
func Serve(t testing.TB, b *broker.Broker, l net.Listener) {
	serve(t, b, func() error { return b.Serve(l) })
}

// ServeListener is like [Serve] for a listener with options.
func ServeListener(t testing.TB, b *broker.Broker, l net.Listener, o broker.ListenerOptions) {
	serve(t, b, func() error { return b.ServeListener(l, o) })
}

func serve(t testing.TB, b *broker.Broker, accept func() error) {
	served := make(chan error, 1)
	go func() { served <- accept() }()
	t.Cleanup(func() {
		shutDown(t, b)
		if err := testenv.Receive(t, served); !errors.Is(err, broker.ErrClosed) {
			t.Errorf("serve: got %v, want %v", err, broker.ErrClosed)
		}
	})
}

// Server is a unio.Server.
type Server interface {
	Start() error
	stoppable
}

// Run starts a server, and shuts it down at the end of the test. It is for the tests inside package
// unio, which cannot import uniotest.
func Run(t testing.TB, s Server) {
	t.Helper()
	if err := TryRun(t, s); err != nil {
		t.Fatal(err)
	}
}

// TryRun is like [Run], but returns the error of a server that does not start.
func TryRun(t testing.TB, s Server) error {
	if err := s.Start(); err != nil {
		return err
	}
	t.Cleanup(func() { shutDown(t, s) })
	return nil
}

type stoppable interface{ Shutdown(context.Context) error }

func shutDown(t testing.TB, s stoppable) {
	ctx, cancel := context.WithTimeout(context.Background(), testenv.Patience)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil && !errors.Is(err, broker.ErrClosed) {
		t.Errorf("shut down: %v", err)
	}
}
