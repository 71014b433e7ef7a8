package mesh

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// from is a connection from a host.
type from struct {
	net.Conn
	host   string
	closed bool
}

func (c *from) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.host)} }

func (c *from) Close() error {
	c.closed = true
	return nil
}

func TestStrangersMakeRoomForNodesAndNodesWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const node, stranger = "192.0.2.1", "192.0.2.2"
		d, began := newHandshakeLimiter(), time.Now()
		defer d.trust(&from{host: node})()
		enter := func(host string, n int) (all []*from) {
			for range n {
				all = append(all, &from{host: host})
				d.admit(t.Context(), all[len(all)-1])
			}
			return all
		}
		first := enter(node, 1)[0]
		strangers := enter(stranger, 10*maxHandshakes)
		enter(node, maxHandshakes-1)
		for i, c := range strangers {
			if !c.closed {
				t.Fatalf("stranger %d is still there", i)
			}
		}
		if first.closed || time.Since(began) > 0 {
			t.Fatalf("strangers have closed or delayed a node: %v", time.Since(began))
		}
		time.AfterFunc(handshakeGrace/2, func() { d.finish(first) })
		enter(node, 1)
		if first.closed || time.Since(began) != handshakeGrace/2 {
			t.Errorf("a node got the place of another after %v", time.Since(began))
		}
		enter(node, 1)
		if time.Since(began) != handshakeGrace || len(d.pending) != maxHandshakes {
			t.Errorf("%d handshakes after %v", len(d.pending), time.Since(began))
		}
	})
}
