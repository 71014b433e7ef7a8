package httpapi_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/httpapi"
)

// post begins to publish a payload of some size, and sends a part of it.
func post(t *testing.T, addr string, size, sent int) net.Conn {
	conn := testenv.Dial(t, addr)
	t.Cleanup(func() { _ = conn.Close() })
	fmt.Fprintf(conn, "POST /topics/a HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n%s",
		size, strings.Repeat("x", sent))
	return conn
}

func wantPublished(t *testing.T, conn net.Conn) {
	t.Helper()
	if a, _, err := read(conn, nil); err != nil || a.StatusCode != http.StatusNoContent {
		t.Fatalf("got %v, %v", a, err)
	}
}

func TestIdleConnectionsDoNotLockOutPublishing(t *testing.T) {
	t.Parallel()
	addr := serve(t, httpapi.Options{Broker: brokertest.New(t, broker.Options{})})
	for range httpapi.DefaultMaxConnections + 20 {
		wantPublished(t, post(t, addr, 1, 1))
	}
}

// holder is an Authorizer that holds each publish of a large payload, until its channel is read.
type holder chan struct{}

func (h holder) Authorize(a broker.Access) bool {
	if a.Size > 1<<20 {
		h <- struct{}{}
		h <- struct{}{}
	}
	return true
}

func TestLargeBodiesOfAnAddressWaitForEachOther(t *testing.T) {
	t.Parallel()
	const large, medium = 4 << 20, 40 << 10
	held := make(holder)
	limits := broker.Limits{MaxPacketSize: 2 * large}
	b := brokertest.New(t, broker.Options{Limits: limits, Authorizer: held})
	addr := serve(t, httpapi.Options{Broker: b, Timeout: 2 * time.Second})
	post(t, addr, large, large)
	testenv.Receive(t, held)
	wantPublished(t, post(t, addr, 1, 1))
	a, text, err := read(post(t, addr, medium, medium), nil)
	if err != nil || a.StatusCode != http.StatusTooManyRequests ||
		!strings.Contains(text, "4194304") {
		t.Errorf("beside the large one: %v, %q", err, text)
	}
	testenv.Receive(t, held)
	wantPublished(t, post(t, addr, medium, medium))
}
