package unio

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/testkit/brokertest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// newServer returns a server that is not started.
func newServer(t *testing.T, cfg *config.Config, log *slog.Logger) *Server {
	t.Helper()
	s, err := New(cfg, log)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func reload(t *testing.T, s *Server, cfg *config.Config) {
	t.Helper()
	if err := s.Reload(cfg); err != nil {
		t.Fatal(err)
	}
}

// start starts a server that ends with the test.
func start(t *testing.T, cfg *config.Config, log *slog.Logger) *Server {
	t.Helper()
	s := newServer(t, cfg, log)
	brokertest.Run(t, s)
	return s
}

func TestEachListenerHasItsOwnOptions(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a", "b")
	cfg.Listeners[1].AllowAnonymous = false
	cfg.Listeners[0].AutoIDPrefix = "first-"
	cfg.Listeners[0].MaxQoS = 1
	cfg.Listeners[0].MaxTopicAlias = 7
	addrs := start(t, cfg, nil).Addrs()

	_, ack := servertest.Connect(t, addrs[0], mqtt.Connect{Version: mqtt.V5, CleanStart: true})
	p := ack.Properties
	if ack.Reason != mqtt.Success || !strings.HasPrefix(string(p.AssignedClientID), "first-") ||
		p.MaximumQoS != 1 || p.TopicAliasMaximum != 7 {
		t.Errorf("first listener: %v %+v", ack.Reason, p)
	}
	_, ack = servertest.Connect(t, addrs[1],
		mqtt.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "x"})
	if ack.Reason != mqtt.NotAuthorized {
		t.Errorf("second listener: %v", ack.Reason)
	}
}

func TestRunEndsWithItsContext(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	s := newServer(t, cfg, nil)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	cancel()
	if err := testenv.Receive(t, ended); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(cfg.Listeners[0].Path); !os.IsNotExist(err) {
		t.Errorf("the socket is still there: %v", err)
	}
}

func TestShutdownTellsClients(t *testing.T) {
	t.Parallel()
	s := start(t, servertest.OnSockets(t, "a"), nil)
	conn, _ := servertest.Connect(t, s.Addrs()[0],
		mqtt.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "x"})
	ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	got, err := io.ReadAll(conn)
	want := (&mqtt.Disconnect{Reason: mqtt.ServerShuttingDown}).Append(nil, mqtt.V5)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("got %x, %v; want %x", got, err, want)
	}
}

func TestAConfigurationWithoutListenersIsAnError(t *testing.T) {
	t.Parallel()
	if _, err := New(&config.Config{}, nil); err == nil {
		t.Error("no error")
	}
}

func TestAServerStartsOnce(t *testing.T) {
	t.Parallel()
	s := start(t, servertest.OnSockets(t, "a"), nil)
	if err := s.Start(); err == nil {
		t.Error("no error")
	}
}

func TestConnectionMessagesAreLogged(t *testing.T) {
	t.Parallel()
	var out testenv.Buffer
	log := slog.New(mosqlog.New(&out, config.Log{Types: config.LogAll}))
	s := start(t, servertest.OnSockets(t, "a"), log)
	servertest.Connect(t, s.Addrs()[0],
		mqtt.Connect{Version: mqtt.V5, CleanStart: true, ClientID: "x", KeepAlive: 9})
	ctx, cancel := context.WithTimeout(context.Background(), servertest.Timeout)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"Opening unix listen socket on path ", " as x (p5, c1, k9).\n",
		"Sending CONNACK to x (0, 0)\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, out.String())
		}
	}
}
