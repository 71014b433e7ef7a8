package redis

import (
	"context"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func backend(t *testing.T, o Options) *Backend {
	t.Helper()
	o.Gate = auth.NewGate()
	b, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func client(user string) *broker.Client {
	return &broker.Client{ID: "c", Username: user, HasUsername: true}
}

func TestServerThatIsDownIsAnError(t *testing.T) {
	t.Parallel()
	l := testenv.Listen(t)
	address := l.Addr().String()
	_ = l.Close()
	b := backend(t, Options{URL: "redis://" + address})
	if a, err := b.Check(t.Context(),
		&auth.Request{Client: client("joe"), Password: []byte("x")}); err == nil {
		t.Errorf("answer %v", a.Verdict)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	release, err := b.connections.Acquire(t.Context())
	if err != nil { // another caller is connecting
		t.Fatal(err)
	}
	if a, err := b.Check(ctx,
		&auth.Request{Client: client("joe"), Password: []byte("x")}); err == nil {
		t.Errorf("answer %v", a.Verdict)
	}
	release()
}

func TestInvalidOptionsAreRefused(t *testing.T) {
	t.Parallel()
	for _, o := range []Options{
		{},
		{URL: "http://h"},
		{URL: "redis://u:p@h"},
		{URL: "redis://h/x"},
		{URL: "redis://h", Key: "users"},
		{URL: "redis://h", Key: "%p"},
		{URL: "rediss://h", CA: []byte("x")},
	} {
		if b, err := New(o); err == nil {
			t.Errorf("%+v is accepted: %v", o, b)
		}
	}
}
