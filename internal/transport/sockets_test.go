package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/brokerpart"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/httpapi"
	"github.com/uniomq/unio/mqtt"
)

// closed returns one that listens nowhere yet.
func closed() *Listening {
	return New(Options{
		Log: slog.New(slog.DiscardHandler), Broker: broker.Make(),
		Endpoints: func() []httpapi.Endpoint { return nil },
	})
}

// serving returns one whose clients come to a broker that lets everybody in. Both end with the
// test.
func serving(t *testing.T, cfg *config.Config) *Listening {
	t.Helper()
	s := closed()
	e := brokerpart.New(brokerpart.Options{
		Log: s.o.Log, Broker: s.o.Broker,
		Hooks: func(*config.Config) broker.Options { return broker.Options{} },
	})
	p, err := e.Prepare(cfg)
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
	if err := s.Open(cfg, nil, nil); err != nil {
		t.Fatal(err)
	}
	both := part.List{e, s}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
		defer cancel()
		if err := both.Close(ctx); err != nil {
			t.Error(err)
		}
	})
	if err := both.Start(); err != nil {
		t.Fatal(err)
	}
	return s
}

func TestAPortInUseIsNamedAndNothingStaysOpen(t *testing.T) {
	t.Parallel()
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	addr := busy.Addr().(*net.TCPAddr)
	cfg := servertest.OnSockets(t, "a")
	tcp := cfg.Listeners[0]
	tcp.Path, tcp.Address, tcp.Port = "", "127.0.0.1", uint16(addr.Port)
	cfg.Listeners = append(cfg.Listeners, tcp)

	err = closed().Open(cfg, nil, nil)
	var listenErr *Error
	if !errors.As(err, &listenErr) || listenErr.Address != addr.String() {
		t.Fatalf("got %v", err)
	}
	want := "cannot listen on " + addr.String() + ": address already in use ("
	if !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %q, want %q", err, want)
	}
	if _, err := os.Stat(cfg.Listeners[0].Path); !os.IsNotExist(err) {
		t.Errorf("the first listener is still open: %v", err)
	}
}

func TestASocketThatAnEarlierRunLeftIsReplaced(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	path := cfg.Listeners[0].Path
	left, err := net.ListenUnix("unix", &net.UnixAddr{Name: path})
	if err != nil {
		t.Fatal(err)
	}
	left.SetUnlinkOnClose(false)
	if err := left.Close(); err != nil {
		t.Fatal(err)
	}
	_, ack := servertest.Connect(t, serving(t, cfg).Addrs()[0],
		mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"})
	if ack.Reason != mqtt.Success {
		t.Error(ack.Reason)
	}
}

func TestAFileInPlaceOfASocketIsKept(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	servertest.Write(t, cfg.Listeners[0].Path, "precious")
	var listenErr *Error
	if err := closed().Open(cfg, nil, nil); !errors.As(err, &listenErr) ||
		listenErr.Address != cfg.Listeners[0].Path {
		t.Errorf("got %v", err)
	}
	if text, err := os.ReadFile(cfg.Listeners[0].Path); err != nil || string(text) != "precious" {
		t.Errorf("got %q, %v", text, err)
	}
}

func TestANameThatHasNoAddressIsAnError(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.LocalOnly = false
	cfg.Listeners = cfg.Listeners[:1]
	cfg.Listeners[0].SocketDomain = "ipv6" // and its address is 127.0.0.1
	err := closed().Open(cfg, nil, nil)
	if err == nil || !strings.Contains(err.Error(), "127.0.0.1:1883: no ipv6 address") {
		t.Errorf("got %v", err)
	}
}

func TestAFolderForTheAPIThatIsNotThereIsAnError(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "mqtt", "api")
	cfg.Listeners[1].Protocol, cfg.Listeners[1].HTTPDir =
		config.HTTPAPI, filepath.Join(t.TempDir(), "none")
	err := closed().Open(cfg, nil, nil)
	if err == nil || !strings.Contains(err.Error(), "folder to serve over HTTP") {
		t.Errorf("Open: %v", err)
	}
}

func TestMountPointSeparatesListeners(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a", "b")
	cfg.Listeners[1].MountPoint = "site/"
	s := serving(t, cfg)
	conn, _ := servertest.Connect(t, s.Addrs()[0],
		mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "all"})
	conn.Send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "#"}}})
	conn.Receive()
	mounted, _ := servertest.Connect(t, s.Addrs()[1],
		mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "one"})
	mounted.Send(&mqtt.Publish{Topic: []byte("a"), Payload: []byte("x")})
	p, ok := conn.Receive().(*mqtt.Publish)
	if !ok || string(p.Topic) != "site/a" {
		t.Errorf("got %+v", p)
	}
}

// TestHTTPConnectionsHaveACountOfTheirOwn has a WebSocket listener with as many as it may have,
// silent.
func TestHTTPConnectionsHaveACountOfTheirOwn(t *testing.T) {
	t.Parallel()
	const most = 3
	cfg := servertest.OnSockets(t, "mqtt", "web")
	cfg.MaxUnauthenticated = 1
	for i := range cfg.Listeners {
		cfg.Listeners[i].AllowAnonymous = true
	}
	cfg.Listeners[1].Protocol, cfg.Listeners[1].MaxHTTPConnections = config.WebSockets, most
	s := serving(t, cfg)
	web := s.Addrs()[1]
	var silent []net.Conn
	dial := func() net.Conn {
		t.Helper()
		nc, err := net.Dial(web.Network(), web.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = nc.Close() })
		return nc
	}
	for range most {
		silent = append(silent, dial())
	}
	beyond := dial()
	_ = beyond.SetReadDeadline(time.Now().Add(servertest.Timeout))
	if _, err := beyond.Read(make([]byte, 1)); err != io.EOF &&
		!strings.Contains(err.Error(), "reset") {
		t.Errorf("one more: %v", err)
	}
	testenv.Until(t, "the refusal is counted", func() bool {
		return s.o.Broker.Stats().RefusedBy[broker.RefuseUnaccepted] == 1
	})
	if _, code := servertest.Login(t, s, "", ""); code != mqtt.Success {
		t.Errorf("MQTT: %v", code)
	}
	// A place is given back when its connection ends, or is upgraded.
	_ = silent[0].Close()
	for i := range 2 * most {
		testenv.Eventually(t, func() error {
			status, reason, err := servertest.WebLogin(dial(), fmt.Sprint("user", i), "")
			if err != nil || status != 101 || reason != mqtt.Success {
				return fmt.Errorf("upgrade %d: status %d, %v, %v", i, status, reason, err)
			}
			return nil
		})
	}
}
