package client_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	ws "github.com/coder/websocket"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/internal/transport/psk"
	"github.com/uniomq/unio/internal/transport/websocket"
)

const patience = 30 * time.Second

// certificate returns a certificate for 127.0.0.1, and the authorities that trust it.
func certificate(t *testing.T) (tls.Certificate, *x509.CertPool) {
	t.Helper()
	pair, err := pki.Issue(&x509.Certificate{
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true,
	}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(pair.Cert)
	return tls.Certificate{Certificate: [][]byte{pair.Cert.Raw}, PrivateKey: pair.Key}, pool
}

// TestDialSpeaksEachLayer connects to Unio's own listeners, with and without TLS and WebSocket, and
// gets everything back that it sends.
func TestDialSpeaksEachLayer(t *testing.T) {
	t.Parallel()
	cert, trusted := certificate(t)
	key := []byte("0123456789abcdef")
	keys := &psk.ServerConfig{Lookup: func(name string) ([]byte, bool) { return key, name == "me" }}
	for name, c := range map[string]struct {
		dialer client.Dialer
		wrap   func(net.Listener) net.Listener
	}{
		"plain": {client.Dialer{}, func(l net.Listener) net.Listener { return l }},
		"TLS": {
			client.Dialer{TLS: &tls.Config{RootCAs: trusted}},
			func(l net.Listener) net.Listener {
				return tls.NewListener(l, &tls.Config{Certificates: []tls.Certificate{cert}})
			},
		},
		"PSK": {
			client.Dialer{PSK: &psk.ClientConfig{Identity: "me", Key: key}},
			func(l net.Listener) net.Listener { return psk.NewListener(l, keys) },
		},
	} {
		for _, path := range []string{"", "/mqtt"} {
			t.Run(name+path, func(t *testing.T) {
				t.Parallel()
				l := c.wrap(testenv.Listen(t))
				if path != "" {
					var err error
					if l, err = websocket.New(l, websocket.Options{}); err != nil {
						t.Fatal(err)
					}
				}
				sendBack(t, l)
				d := c.dialer
				d.Address, d.WebSocket = l.Addr().String(), path
				conn, err := d.Dial(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				_, bare := conn.(*net.TCPConn)
				if want := name+path == "plain"; bare != want {
					t.Errorf("a %T", conn)
				}
				if conn.RemoteAddr().String() != d.Address {
					t.Errorf("remote address %s, want %s", conn.RemoteAddr(), d.Address)
				}
				expectEcho(t, conn)
			})
		}
	}
}

// sendBack accepts one connection, and sends everything back that it receives.
func sendBack(t *testing.T, l net.Listener) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if conn, err := l.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.Copy(conn, conn)
		}
	}()
	t.Cleanup(func() {
		_ = l.Close()
		<-done
	})
}

func expectEcho(t *testing.T, conn net.Conn) {
	t.Helper()
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	sent := bytes.Repeat([]byte("0123456789"), 10_000) // more than one TLS record
	written := make(chan error, 1)
	go func() {
		_, err := conn.Write(sent)
		written <- err
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(conn, got); err != nil || !bytes.Equal(got, sent) {
		t.Errorf("got other bytes back than were sent, or error %v", err)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

func TestDialReportsAWrongPreSharedKey(t *testing.T) {
	t.Parallel()
	l := psk.NewListener(testenv.Listen(t), &psk.ServerConfig{
		Lookup: func(string) ([]byte, bool) { return []byte("theirs"), true },
	})
	sendBack(t, l)
	_, err := (&client.Dialer{
		Address: l.Addr().String(), PSK: &psk.ClientConfig{Identity: "me", Key: []byte("ours")},
	}).Dial(t.Context())
	if _, ok := errors.AsType[*client.TLSError](err); !ok {
		t.Errorf("error %v", err)
	}
}

// serveHTTP returns a dialer that asks an HTTP server for /chat?token=secret.
func serveHTTP(t *testing.T, handler http.HandlerFunc) *client.Dialer {
	t.Helper()
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return &client.Dialer{
		Address: s.Listener.Addr().String(), WebSocket: "/chat?token=secret",
	}
}

func TestDialAsksForThePathAndTheHost(t *testing.T) {
	t.Parallel()
	asked := make(chan *http.Request, 1)
	d := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		asked <- r
		http.NotFound(w, r)
	})
	_, err := d.Dial(t.Context())
	r := <-asked
	if r.RequestURI != d.WebSocket || r.Host != d.Address ||
		r.Header.Get("Sec-Websocket-Protocol") != "mqtt" {
		t.Errorf("asked for %s of %s with %v", r.RequestURI, r.Host, r.Header)
	}
	if _, ok := errors.AsType[*client.WebSocketError](err); !ok ||
		!strings.HasSuffix(err.Error(), "the server answered 404 Not Found") {
		t.Errorf("error %v", err)
	}
}

func TestDialReportsAServerWithoutWebSocket(t *testing.T) {
	t.Parallel()
	for want, handler := range map[string]http.HandlerFunc{
		"the server answered 302 Found": func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, "/elsewhere", http.StatusFound)
		},
		"the server closed the connection without an answer": func(
			http.ResponseWriter, *http.Request,
		) {
			panic(http.ErrAbortHandler)
		},
	} {
		_, err := serveHTTP(t, handler).Dial(t.Context())
		if _, ok := errors.AsType[*client.WebSocketError](err); !ok ||
			!strings.HasSuffix(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("error %v, want %s", err, want)
		}
	}
}

// TestDialEndsWithItsContext has a server that reads the beginning of a handshake, and never
// answers.
func TestDialEndsWithItsContext(t *testing.T) {
	t.Parallel()
	for name, d := range map[string]client.Dialer{
		"TLS":       {TLS: &tls.Config{}},
		"PSK":       {PSK: &psk.ClientConfig{Identity: "me", Key: []byte("key")}},
		"WebSocket": {WebSocket: "/"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := testenv.Listen(t)
			ctx, cancel := context.WithCancel(t.Context())
			closed := make(chan error, 1)
			go func() {
				defer cancel()
				conn, err := l.Accept()
				if err != nil {
					closed <- err
					return
				}
				defer conn.Close()
				_, err = conn.Read(make([]byte, 1))
				cancel()
				if err == nil {
					_, err = io.Copy(io.Discard, conn)
				}
				closed <- err
			}()
			d.Address = l.Addr().String()
			if _, err := d.Dial(ctx); !errors.Is(err, context.Canceled) {
				t.Errorf("error %v", err)
			}
			if err := <-closed; err != nil {
				t.Errorf("the connection was not closed: %v", err)
			}
		})
	}
}

// TestReadingFromAWebSocketEndsWithItsCause has the server end the connection in several ways.
func TestReadingFromAWebSocketEndsWithItsCause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end  func(ctx context.Context, c *ws.Conn) error
		want func(error) bool
	}{
		"going away": {
			func(_ context.Context, c *ws.Conn) error { return c.Close(ws.StatusGoingAway, "") },
			func(err error) bool { return errors.Is(err, io.EOF) },
		},
		"refused": {
			func(_ context.Context, c *ws.Conn) error {
				return c.Close(ws.StatusPolicyViolation, "not you")
			},
			func(err error) bool { return strings.Contains(err.Error(), "not you") },
		},
		"text": {
			func(ctx context.Context, c *ws.Conn) error {
				return c.Write(ctx, ws.MessageText, []byte("hello"))
			},
			func(err error) bool { return strings.Contains(err.Error(), "expected binary data") },
		},
		"silence": {
			func(ctx context.Context, c *ws.Conn) error {
				<-c.CloseRead(ctx).Done()
				return nil
			},
			func(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn, err := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
				accepted, err := ws.Accept(w, r, &ws.AcceptOptions{Subprotocols: []string{"mqtt"}})
				if err == nil {
					err = errors.Join(accepted.Write(r.Context(), ws.MessageBinary, []byte("bye")),
						accepted.Write(r.Context(), ws.MessageBinary, nil),
						c.end(r.Context(), accepted))
				}
				if err != nil {
					t.Log(err)
				}
			}).Dial(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			p := make([]byte, 8)
			if n, err := io.ReadFull(conn, p[:3]); string(p[:n]) != "bye" {
				t.Errorf("got %q, %v", p[:n], err)
			}
			if name == "silence" {
				_ = conn.SetReadDeadline(time.Unix(1, 0))
			}
			if n, err := conn.Read(p); n > 0 || err == nil || !c.want(err) {
				t.Errorf("got %q, %v", p[:n], err)
			}
		})
	}
}
