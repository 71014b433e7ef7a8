//go:build unix

package broker

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// sockets are the doorways whose connections are sockets.
var sockets = doorways[:3]

// TestClientThatIsSendingStillReadsTheReason has clients that send much data at once, and read the
// broker's answer only after that.
func TestClientThatIsSendingStillReadsTheReason(t *testing.T) {
	t.Parallel()
	large := (&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 1<<20)}).Append(nil, mqtt.V5)
	small := slices.Repeat(
		(&mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 1000)}).Append(nil, mqtt.V5), 1000)
	connect := (&mqtt.Connect{ClientID: "c", CleanStart: true}).Append(nil, mqtt.V5)
	for _, d := range sockets {
		for _, k := range []struct {
			name string
			send []byte
			want mqtt.ReasonCode
		}{
			{"packet too large", append(slices.Clone(connect), large...), mqtt.PacketTooLarge},
			{"refused", append((&mqtt.Connect{
				ClientID: "refused", CleanStart: true,
			}).Append(nil, mqtt.V5), small...), mqtt.Banned},
			{
				"ended from outside", append(slices.Clone(connect), small...),
				mqtt.AdministrativeAction,
			},
		} {
			t.Run(d.name+", "+k.name, func(t *testing.T) {
				o := d.o
				o.MaxPacketSize = 2000
				o.Authenticator = banning{}
				b, connect := d.open(t, o)
				nc := connect()
				if k.want == mqtt.AdministrativeAction {
					if _, err := nc.Write(k.send[:2000]); err != nil {
						t.Fatal(err)
					}
					testenv.Until(t, "the client is connected", func() bool {
						return b.Disconnect("c", mqtt.AdministrativeAction)
					})
					k.send = k.send[2000:]
				}
				for p := range slices.Chunk(k.send, 64<<10) {
					if _, err := nc.Write(p); err != nil {
						t.Errorf("sending ended with %v", err)
						break
					}
				}
				if got := lastReason(t, nc); got != k.want {
					t.Errorf("got %v, want %v", got, k.want)
				}
				_ = nc.Close()
				waitLingering(t, b, 0)
			})
		}
	}
}

// lastReason reads until the connection ends, and returns the reason code of the last packet.
func lastReason(t *testing.T, nc net.Conn) (code mqtt.ReasonCode) {
	t.Helper()
	for c := (servertest.Client{Conn: nc, Version: mqtt.V5}); ; {
		p, err := c.TryReceive()
		switch p := p.(type) {
		case *mqtt.Connack:
			code = p.Reason
		case *mqtt.Disconnect:
			code = p.Reason
		case nil:
			if err != io.EOF {
				t.Errorf("reading ended with %v", err)
			}
			return code
		}
	}
}

func waitLingering(t *testing.T, b *Broker, n int) {
	t.Helper()
	testenv.Until(t, "the connections linger", func() bool { return b.engine.Lingering() == n })
}

// TestLingeringEnds has clients that keep sending, or that do not close the connection. The broker
// must not wait for them longer than the limits allow.
func TestLingeringEnds(t *testing.T) {
	t.Parallel()
	var all sync.WaitGroup // the cases mostly wait, so they run at once, whatever -parallel says
	for _, d := range sockets {
		for name, floods := range map[string]bool{"silent": false, "flooding": true} {
			all.Go(func() {
				t.Run(d.name+", "+name, func(t *testing.T) { lingerToTheEnd(t, d, floods) })
			})
		}
	}
	all.Wait()
}

func lingerToTheEnd(t *testing.T, d doorway, floods bool) {
	b, connect := d.open(t, d.o)
	b.engine.LingerTime = 5 * time.Second // a busy machine must not miss it
	nc := connect()
	exchange(t, nc, &mqtt.Connect{ClientID: "c", CleanStart: true})
	b.Disconnect("c", mqtt.AdministrativeAction)
	waitLingering(t, b, 1)
	testenv.Until(t, "the session has ended", func() bool {
		return b.Stats().Connections == 0 && len(b.Clients()) == 0
	})
	if n := b.engine.Lingering(); n != 1 {
		t.Errorf("%d linger", n)
	}
	chunk := make([]byte, 64<<10)
	for floods {
		if _, err := nc.Write(chunk); err != nil {
			if !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET) {
				t.Error(err)
			}
			break
		}
	}
	waitLingering(t, b, 0)
}

// TestLingeringEndsWithTheBroker checks that Shutdown does not wait for a client that does not
// close its connection.
func TestLingeringEndsWithTheBroker(t *testing.T) {
	t.Parallel()
	for _, d := range sockets {
		t.Run(d.name, func(t *testing.T) {
			b, connect := d.open(t, d.o)
			b.engine.LingerTime = time.Minute // a busy machine must not miss it
			nc := connect()
			exchange(t, nc, &mqtt.Connect{ClientID: "c", CleanStart: true})
			b.Disconnect("c", mqtt.AdministrativeAction)
			waitLingering(t, b, 1)
			if err := b.Shutdown(t.Context()); err != nil {
				t.Error(err)
			}
			if got := lastReason(t, nc); got != mqtt.AdministrativeAction {
				t.Errorf("got %v", got)
			}
		})
	}
}

// TestNumberOfLingeringConnectionsIsLimited allows one connection to linger.
func TestNumberOfLingeringConnectionsIsLimited(t *testing.T) {
	t.Parallel()
	for _, d := range sockets {
		t.Run(d.name, func(t *testing.T) {
			b, connect := d.open(t, d.o)
			b.engine.MaxLingering, b.engine.LingerTime = 1, time.Minute
			first := connect()
			exchange(t, first, &mqtt.Connect{ClientID: "first", CleanStart: true})
			b.Disconnect("first", mqtt.AdministrativeAction)
			waitLingering(t, b, 1)
			nc := connect()
			exchange(t, nc, &mqtt.Connect{ClientID: "c", CleanStart: true})
			b.Disconnect("c", mqtt.AdministrativeAction)
			if got := lastReason(t, nc); got != mqtt.AdministrativeAction {
				t.Errorf("got %v", got)
			}
			testenv.Until(t, "the socket is closed", func() bool {
				if n := b.engine.Lingering(); n > 1 {
					t.Errorf("%d linger", n)
				}
				_, err := nc.Write([]byte{0xc0, 0})
				if errors.Is(err, os.ErrDeadlineExceeded) {
					t.Error("the socket stays open")
				}
				return err != nil
			})
		})
	}
}

// banning is an Authenticator that accepts all clients except one.
type banning struct{ Authenticator }

func (banning) Authenticate(_ context.Context, c *Client, _ []byte) error {
	if c.ID == "refused" {
		return mqtt.Banned
	}
	return nil
}
