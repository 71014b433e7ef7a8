package httpserver_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// open opens a connection, and sends a request if there is a path.
func open(t *testing.T, addr, path string) net.Conn {
	t.Helper()
	c := testenv.Dial(t, addr)
	if path == "" {
		return c
	}
	if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Read(make([]byte, 1000)); err != nil {
		t.Fatal(err)
	}
	return c
}

// serve starts a server for three connections. It accepts who asks for /known. wrap may replace the
// listener.
func serve(t *testing.T, wrap func(net.Listener) net.Listener) (addr string) {
	t.Helper()
	s := httpserver.New(httpserver.Options{
		MaxConnections: 3, Timeout: 10 * time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/known" {
				httpserver.Keep(r)
			}
			if r.URL.Path == "/waiting" { // It waits until its client sends one more byte.
				httpserver.KeepFor(r, "operator")
				httpserver.SetAside(r.Context())
				_, _ = r.Body.Read(make([]byte, 1)) // The test misses the answer after an error.
			}
			w.WriteHeader(http.StatusNoContent)
		}),
	})
	l := testenv.Listen(t)
	served := make(chan error, 1)
	go func() { served <- s.Serve(wrap(l)) }()
	t.Cleanup(func() {
		s.Close()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// again sends another request over a connection, and reports whether there is an answer.
func again(t *testing.T, c net.Conn) bool {
	t.Helper()
	if _, err := io.WriteString(c, "GET /known HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		return false
	}
	_, err := c.Read(make([]byte, 1))
	return err == nil
}

// TestSilentConnectionsKeepNobodyOut fills the server with connections. Those without an accepted
// request make room, and the other one stays.
func TestSilentConnectionsKeepNobodyOut(t *testing.T) {
	t.Parallel()
	addr := serve(t, func(l net.Listener) net.Listener { return l })
	known := open(t, addr, "/known")
	silent := []net.Conn{open(t, addr, ""), open(t, addr, "/unknown")}
	for range 5 {
		open(t, addr, "/unknown")
	}
	for _, c := range silent {
		if _, err := c.Read(make([]byte, 1)); err == nil {
			t.Error("an old connection has not made room")
		}
	}
	if !again(t, known) {
		t.Error("the accepted connection has ended")
	}
}

func TestRequestsThatAreSetAsideTakeNoPlace(t *testing.T) {
	t.Parallel()
	addr := serve(t, func(l net.Listener) net.Listener { return l })
	exchange := func(c net.Conn, text string, want int) {
		t.Helper()
		if _, err := io.WriteString(c, text); err != nil {
			t.Fatal(err)
		}
		answer, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || answer.StatusCode != want {
			t.Fatalf("got %v, %v; want status %d", answer, err, want)
		}
		_ = answer.Body.Close() // It is empty.
	}
	var waiting []net.Conn
	for range 10 {
		c := open(t, addr, "")
		exchange(c, "POST /waiting HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n"+
			"Expect: 100-continue\r\n\r\n", http.StatusContinue)
		waiting = append(waiting, c)
	}
	for _, c := range waiting {
		exchange(c, "x", http.StatusNoContent)
	}
}

// foreign is a listener whose connections come from the next one of some addresses.
type foreign struct {
	net.Listener
	from []string
}

type foreignConn struct {
	net.Conn
	from net.Addr
}

func (c foreignConn) RemoteAddr() net.Addr { return c.from }

func (f *foreign) Accept() (net.Conn, error) {
	c, err := f.Listener.Accept()
	if err != nil {
		return nil, err
	}
	from := &net.TCPAddr{IP: net.ParseIP(f.from[0])}
	if len(f.from) > 1 {
		f.from = f.from[1:]
	}
	return foreignConn{c, from}, nil
}

// TestAFloodFromOneAddressClosesItsOwnConnections lets somebody begin slowly while another client
// opens many connections.
func TestAFloodFromOneAddressClosesItsOwnConnections(t *testing.T) {
	t.Parallel()
	addr := serve(t, func(l net.Listener) net.Listener {
		return &foreign{l, []string{"192.0.2.1", "2001:db8::1", "2001:db8::2"}}
	})
	slow := open(t, addr, "/unknown")
	for range 10 {
		open(t, addr, "/unknown")
	}
	if !again(t, slow) {
		t.Error("the client from another address was disconnected")
	}
}

func TestCloseWaitsForWhoHasTakenAConnection(t *testing.T) {
	t.Parallel()
	taken, release, ended := make(chan struct{}), make(chan struct{}), false
	s := httpserver.New(httpserver.Options{
		MaxConnections: 1, Timeout: 10 * time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if _, _, err := http.NewResponseController(w).Hijack(); err != nil {
				t.Error(err)
			}
			close(taken)
			<-release
			_ = httpserver.ConnOf(r.Context()).Close()
			ended = true
		}),
	})
	l := testenv.Listen(t)
	go func() { _ = s.Serve(l) }()
	c := testenv.Dial(t, l.Addr().String())
	if _, err := io.WriteString(c, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	<-taken
	time.AfterFunc(10*time.Millisecond, func() { close(release) })
	if s.Close(); !ended {
		t.Error("the handler runs still")
	}
}

func TestWorkThatOutlastsTheTimeoutIsStillAnswered(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const timeout = 10 * time.Second
		s := httpserver.New(httpserver.Options{
			MaxConnections: 1, Timeout: timeout,
			Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				<-time.After(3 * timeout)
				w.WriteHeader(http.StatusCreated)
			}),
		})
		defer s.Close()
		l := memnet.Listen()
		go func() { _ = s.Serve(l) }()
		c, err := l.Dial()
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := io.WriteString(c, "POST / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		answer, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		if answer.StatusCode != http.StatusCreated {
			t.Errorf("got %s", answer.Status)
		}
	})
}
