package broker

import (
	"context"
	"net"
	"sync"
	"testing"
)

// HoldSearches lets no long search for retained messages take a step until release is called.
func (b *Broker) HoldSearches() (release func()) {
	for range cap(b.retained.searches) {
		b.retained.searches <- struct{}{}
	}
	return func() {
		for range cap(b.retained.searches) {
			<-b.retained.searches
		}
	}
}

// StepSearch lets a search that HoldSearches holds take one step.
func (b *Broker) StepSearch() {
	<-b.retained.searches
	b.retained.searches <- struct{}{}
}

// The tests of package broker_test use these, too.
var NewBroker, ServeOn = newBroker, serveOn

func newBroker(t testing.TB, o Options) *Broker {
	t.Helper()
	b, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// serveOn serves a listener until the test ends or calls shutdown, and shuts the broker down then.
func serveOn(t testing.TB, b *Broker, l net.Listener) (shutdown func()) {
	served := make(chan error, 1)
	go func() { served <- b.Serve(l) }()
	shutdown = sync.OnceFunc(func() {
		var want error
		if b.connections.isClosed() { // by the test itself
			want = ErrClosed
		}
		if err := b.Shutdown(context.Background()); err != want {
			t.Errorf("shutdown: %v", err)
		}
		if err := <-served; err != ErrClosed {
			t.Errorf("serve: %v", err)
		}
	})
	t.Cleanup(shutdown)
	return shutdown
}
