package transport

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/internal/transport/psk"
	"github.com/uniomq/unio/mqtt"
)

// onLayers runs a test for each kind of listener that has a layer.
func onLayers(t *testing.T, test func(t *testing.T, connect func(id string) *servertest.Client)) {
	pair, err := pki.Issue(&x509.Certificate{
		IPAddresses: []net.IP{{127, 0, 0, 1}}, NotAfter: time.Now().Add(time.Hour),
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := pair.KeyPEM() // the listener refuses a missing key
	pem, keys := filepath.Join(t.TempDir(), "pem"), filepath.Join(t.TempDir(), "keys")
	servertest.Write(t, pem, string(pair.CertPEM())+string(key))
	servertest.Write(t, keys, "id:6b6579\n")
	trust := &tls.Config{
		RootCAs: x509.NewCertPool(), ClientSessionCache: tls.NewLRUClientSessionCache(1),
	}
	trust.RootCAs.AddCert(pair.Cert)
	secure, web := "certfile "+pem+"\nkeyfile "+pem+"\n", "protocol websockets"
	shared := &psk.ClientConfig{Identity: "id", Key: []byte("key")}
	for _, c := range []struct {
		name, lines, header string
		client.Dialer
	}{
		{"tls", secure, "", client.Dialer{TLS: trust}},
		{"ws", web, "", client.Dialer{WebSocket: "/"}},
		{"wss", secure + web, "", client.Dialer{TLS: trust, WebSocket: "/"}},
		{"psk", "psk_hint h\npsk_file " + keys, "", client.Dialer{PSK: shared}},
		{"proxy", "enable_proxy_protocol 1", "PROXY TCP6 ::1 ::1 1 2\r\n", client.Dialer{}},
	} {
		t.Run(c.name, func(t *testing.T) {
			listener := fmt.Sprintf("listener %d 127.0.0.1", testenv.FreePort(t))
			cfg := servertest.Configure(t, "allow_anonymous true", listener, c.lines)
			c.Address = serving(t, cfg).Addrs()[1].String()
			first := true
			test(t, func(id string) *servertest.Client {
				nc, err := c.Dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = nc.Close() })
				if s, ok := nc.(*tls.Conn); ok && !first && !s.ConnectionState().DidResume {
					t.Error("the TLS session was not resumed")
				}
				if first = false; c.header != "" {
					_, _ = nc.Write([]byte(c.header)) // Connect fails, too
				}
				cl := servertest.NewClient(t, nc, mqtt.V5)
				cl.Connect(mqtt.Connect{Version: mqtt.V5, ClientID: id, CleanStart: true})
				return cl
			})
		})
	}
}

func TestIdleClientsHaveOneDescriptorAndNoGoroutine(t *testing.T) {
	const n = 30
	used := func() (descriptors, goroutines int) {
		open, _ := os.ReadDir("/proc/self/fd")
		return len(open), frames("netio.(*Conn)")
	}
	onLayers(t, func(t *testing.T, connect func(string) *servertest.Client) {
		connect("first").Ping()
		before, _ := used()
		for i := range n {
			connect(fmt.Sprint(i)).Ping()
		}
		testenv.Eventually(t, func() error {
			if after, goroutines := used(); after > before+2*n || goroutines > 0 {
				return fmt.Errorf("%d more descriptors, %d frames", after-before, goroutines)
			}
			return nil
		})
	})
}

func TestStalledReadersHaveOneDescriptor(t *testing.T) {
	const n = 8
	onLayers(t, func(t *testing.T, connect func(string) *servertest.Client) {
		pub := connect("pub")
		for i := range n {
			connect(fmt.Sprint(i)).Subscribe("t", 0)
		}
		before, _ := os.ReadDir("/proc/self/fd")
		for range 8 {
			pub.Publish("t", string(make([]byte, 1<<20)), 1)
		}
		testenv.Until(t, "all writers wait", func() bool { return frames("netio.waitFor(") >= n })
		if after, _ := os.ReadDir("/proc/self/fd"); len(after) > len(before) {
			t.Errorf("%d descriptors have become %d", len(before), len(after))
		}
	})
}

// frames counts the calls of a function in the stacks of all goroutines.
func frames(name string) int {
	stacks := make([]byte, 1<<20)
	return bytes.Count(stacks[:runtime.Stack(stacks, true)], []byte(name))
}

// The subscriber reads late, so its socket is full. The last packets stay in the layer while the
// publisher is outside its event loop, for a long SUBSCRIBE.
func TestLayersLoseNothingInAnEventLoop(t *testing.T) {
	t.Parallel()
	onLayers(t, func(t *testing.T, connect func(string) *servertest.Client) {
		sub, pub := connect("sub"), connect("pub")
		sub.Subscribe("t", 0)
		var packets []mqtt.Packet
		for i := range 2080 {
			size := 1
			if i < 80 {
				size = 1<<(i%20) + i
			}
			if i == 1000 {
				filter := string(bytes.Repeat([]byte("f"), 3000))
				packets = append(packets,
					&mqtt.Subscribe{
						PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter}},
					})
			}
			p := &mqtt.Publish{Topic: []byte("t"), Payload: bytes.Repeat([]byte{byte(i)}, size)}
			if i >= 80 && i%10 != 9 {
				p.Topic = []byte("nobody")
			}
			packets = append(packets, p)
		}
		pub.Send(packets[:40]...) // all would be too much for one WebSocket frame
		pub.Send(packets[40:]...)
		servertest.Expect[*mqtt.Suback](pub)
		for i, p := range packets {
			m, ok := p.(*mqtt.Publish)
			if ok && len(m.Topic) == 1 && !bytes.Equal(sub.Message().Payload, m.Payload) {
				t.Fatalf("packet %d is damaged", i)
			}
		}
	})
}
