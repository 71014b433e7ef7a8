package redis

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

func joe(ctx context.Context, b *Backend) error {
	a, err := b.Check(ctx, &auth.Request{Client: client("joe"), Password: []byte("JOE")})
	if err == nil && a.Verdict != auth.Allow {
		err = errors.New("not allowed: " + a.Reason)
	}
	return err
}

// serve accepts connections and calls handle for each of them, then closes it. It returns the
// address.
func serve(t *testing.T, handle func(net.Conn)) string {
	t.Helper()
	l := testenv.Listen(t)
	var running sync.WaitGroup
	running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { defer c.Close(); handle(c) })
		}
	})
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	return l.Addr().String()
}

func TestSilentServerCausesATimeout(t *testing.T) {
	t.Parallel()
	for _, scheme := range []string{"redis://", "redis://u@", "rediss://"} {
		arrived := make(chan struct{}, 2*maxConnections)
		address := serve(t, func(c net.Conn) {
			if _, err := c.Read(make([]byte, 1)); err == nil {
				arrived <- struct{}{}
			}
			_, _ = io.Copy(io.Discard, c)
		})
		b := backend(t, Options{URL: scheme + address})
		ctx, cancel := context.WithCancel(t.Context())
		ends := make(chan error, maxConnections)
		for range maxConnections {
			go func() { ends <- joe(ctx, b) }()
		}
		for range maxConnections {
			testenv.Receive(t, arrived)
		}
		cause := errors.New("patience has an end")
		late, giveUp := context.WithCancelCause(t.Context())
		giveUp(cause)
		if err := joe(late, b); !errors.Is(err, cause) {
			t.Errorf("%s: who waits for a connection: %v", scheme, err)
		}
		cancel()
		for range maxConnections {
			if err := testenv.Receive(t, ends); !errors.Is(err, context.Canceled) {
				t.Errorf("%s: %v", scheme, err)
			}
		}
		if n := len(arrived); n > 0 {
			t.Errorf("%s: %d connections more than %d", scheme, n, maxConnections)
		}
		_ = b.Close()
	}
}

func TestServerThatIsNotRedisIsAnError(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{
		"", "*0\r\n", "*1\r\n$1\r\nx", "*-1\r\n", "+OK\r\n", "HTTP/1.1 400 Bad Request\r\n",
		"*2\r\n$-1\r\n$-1\r\n", "*1\r\n*0\r\n",
	} {
		var mu sync.Mutex
		connections := 0
		address := serve(t, func(c net.Conn) {
			mu.Lock()
			connections++
			mu.Unlock()
			if _, err := bufio.NewReader(c).ReadString('\n'); err == nil {
				_, _ = io.WriteString(c, reply)
			}
		})
		if err := joe(t.Context(), backend(t, Options{URL: "redis://" + address})); err == nil ||
			strings.HasPrefix(err.Error(), "not allowed") {
			t.Errorf("%q: %v", reply, err)
		}
		mu.Lock()
		if connections > 1+maxConnections {
			t.Errorf("%q: %d connections", reply, connections)
		}
		mu.Unlock()
	}
}

func TestClosedBackendDoesNotConnect(t *testing.T) {
	t.Parallel()
	b := backend(t, Options{URL: "redis://" + serve(t, func(net.Conn) { t.Error("a connection") })})
	_ = b.Close()
	if err := joe(t.Context(), b); err == nil || strings.HasPrefix(err.Error(), "not allowed") {
		t.Error(err)
	}
}
