package unio

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestABrokenFileAtReloadLeavesAllAsItWas(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	passwords, rules := filepath.Join(dir, "passwd"), filepath.Join(dir, "acl")
	servertest.Write(t, passwords, "ann:"+servertest.SecretHash+"\n")
	servertest.Write(t, rules, "topic #\n")
	cfg := servertest.OnSockets(t, "a")
	l := &cfg.Listeners[0]
	l.PasswordFile, l.ACLFile, l.AllowAnonymous = passwords, rules, false
	s := start(t, cfg, nil)
	next := *cfg
	next.MaxPacketSize = 100
	for name, breakFile := range map[string]func(){
		"gone":   func() { _ = os.Remove(passwords) },
		"broken": func() { servertest.Write(t, rules, "topic\nnonsense\n") },
	} {
		breakFile()
		var mistakes config.Errors
		if err := s.Reload(&next); !errors.As(err, &mistakes) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	conn, ack := servertest.Connect(t, s.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: "x", HasUsername: true, Username: "ann",
		HasPassword: true, Password: []byte("secret"),
	})
	_ = conn.Close()
	if ack.Reason != mqtt.Success || ack.Properties.MaximumPacketSize != cfg.MaxPacketSize {
		t.Errorf("%v, largest packet %d", ack.Reason, ack.Properties.MaximumPacketSize)
	}
	if _, code := servertest.Login(t, s, "", ""); code != mqtt.NotAuthorized {
		t.Errorf("anonymous: %v", code)
	}
}

func TestReloadSaysWhatNeedsARestart(t *testing.T) {
	t.Parallel()
	var out testenv.Buffer
	cfg := servertest.OnSockets(t, "a", "b")
	s := start(t, cfg,
		slog.New(mosqlog.New(&out, config.Log{Types: config.LogWarning | config.LogError})))
	next := servertest.OnSockets(t, "c")
	next.Listeners = append(next.Listeners, cfg.Listeners[0])
	next.Listeners[1].MountPoint = "m/"
	next.User, next.PIDFile, next.Log.Types = "somebody", "/pid", config.LogAll
	for range 2 { // the second time it still does
		out.Reset()
		reload(t, s, next)
		for _, want := range []string{
			"listener " + next.Listeners[0].Path +
				" is new and is not opened; this needs a restart\n",
			"listener " + cfg.Listeners[1].Path +
				" is gone; it stays open and lets nobody in; this needs a restart\n",
			"mount_point of listener " + cfg.Listeners[0].Path + " has changed",
		} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("no %q in:\n%s", want, out.String())
			}
		}
	}
	_, ack := servertest.Connect(t, s.Addrs()[1],
		mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"})
	if ack.Reason == mqtt.Success {
		t.Error("a listener that is gone lets clients in")
	}
}

func TestReloadChangesLimitsAndListenerOptions(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	s := start(t, cfg, nil)
	next := *cfg
	next.Listeners = []config.Listener{cfg.Listeners[0]}
	next.MaxPacketSize, next.Listeners[0].MaxQoS, next.ClientIDPrefix = 1000, 1, "ok-"
	next.Listeners[0].Versions = []byte{5}
	reload(t, s, &next)
	for _, test := range []struct {
		version mqtt.Version
		id      string
		want    mqtt.ReasonCode
	}{{mqtt.V5, "ok-1", mqtt.Success}, {mqtt.V5, "no", mqtt.NotAuthorized}, {
		mqtt.V311, "ok-2", mqtt.UnsupportedProtocolVersion,
	}} {
		_, ack := servertest.Connect(t, s.Addrs()[0],
			mqtt.Connect{Version: test.version, CleanStart: true, ClientID: test.id})
		p := ack.Properties
		if ack.Reason != test.want ||
			ack.Reason == mqtt.Success && (p.MaximumPacketSize != 1000 || p.MaximumQoS != 1) {
			t.Errorf("%s: %v %+v", test.id, ack.Reason, p)
		}
	}
}

func TestAServerThatIsNotStartedCannotReload(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	s := newServer(t, cfg, nil)
	if err := s.Reload(cfg); err == nil {
		t.Error("no error")
	}
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	if err := s.Listen(); err == nil {
		t.Error("listened twice")
	}
	if err := s.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	if _, err := os.Stat(cfg.Listeners[0].Path); !os.IsNotExist(err) {
		t.Errorf("the socket is still there: %v", err)
	}
}

func TestSysTopicsAreThere(t *testing.T) {
	t.Parallel()
	cfg := servertest.OnSockets(t, "a")
	s := newServer(t, cfg, nil)
	s.Version = "1.2.3"
	ctx, cancel := context.WithCancel(context.Background())
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	defer cancel()
	conn, _ := servertest.Connect(t, s.Addrs()[0],
		mqtt.Connect{Version: mqtt.V311, CleanStart: true, ClientID: "x"})
	conn.Send(&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "$SYS/broker/version"}},
	})
	conn.Receive()
	p, ok := conn.Receive().(*mqtt.Publish)
	if !ok || string(p.Payload) != "unio version 1.2.3" {
		t.Errorf("got %+v", p)
	}
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

func TestReloadAsksTheDatabaseAgain(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file, trail := filepath.Join(dir, "users.db"), filepath.Join(dir, "audit")
	db, err := sql.Open("sqlite3", "file:"+file)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	exec := func(query string, args ...any) {
		t.Helper()
		if _, err := db.ExecContext(t.Context(), query, args...); err != nil {
			t.Fatal(err)
		}
	}
	exec("CREATE TABLE users (name TEXT, hash TEXT)")
	exec("INSERT INTO users VALUES ('ann', ?), ('bob', ?)", servertest.SecretHash,
		servertest.SecretHash)
	cfg := servertest.Configure(t, "audit_log "+trail, "auth_sql_url sqlite:"+file,
		"auth_sql_query SELECT hash FROM users WHERE name = %u", "auth_cache_time 3600")
	s := start(t, cfg, nil)
	ann, code := servertest.Login(t, s, "ann", "secret")
	bob, code2 := servertest.Login(t, s, "bob", "secret")
	if code != mqtt.Success || code2 != mqtt.Success {
		t.Fatalf("ann: %v, bob: %v", code, code2)
	}
	if _, code := servertest.Login(t, s, "bob", "wrong"); code != mqtt.NotAuthorized {
		t.Errorf("a wrong password: %v", code)
	}
	exec("UPDATE users SET hash = ? WHERE name = 'bob'", servertest.OtherHash)
	reload(t, s, cfg)
	got, err := io.ReadAll(bob)
	if want := (&mqtt.Disconnect{Reason: mqtt.NotAuthorized}).Append(nil, mqtt.V5); err != nil ||
		!bytes.Equal(got, want) {
		t.Errorf("bob, whose password changed, got %x, %v", got, err)
	}
	ann.Send(&mqtt.Pingreq{})
	if _, ok := ann.Receive().(*mqtt.Pingresp); !ok {
		t.Error("ann was disconnected")
	}
	if _, code := servertest.Login(t, s, "bob", "secret"); code != mqtt.NotAuthorized {
		t.Errorf("bob with what was remembered: %v", code)
	}
	if _, code := servertest.Login(t, s, "bob", "other"); code != mqtt.Success {
		t.Errorf("bob with the new password: %v", code)
	}
	// The client is told before the line is written, and may be back by then: the order is not
	// certain.
	want := []string{"login_failed bob", "login_failed bob", "reload", "revoked bob"}
	if got := slices.Sorted(
		slices.Values(servertest.Audited(t, trail, len(want)))); !slices.Equal(got, want) {
		t.Errorf("audit log %q, want %q", got, want)
	}
	broken := *cfg
	broken.AuditLog = filepath.Join(dir, "none", "audit")
	if err := s.Reload(&broken); err == nil {
		t.Error("a reload with an audit log that cannot be opened")
	}
	if _, code := servertest.Login(t, s, "ann", "secret"); code != mqtt.Success {
		t.Errorf("after a reload that failed: %v", code)
	}
	if got := servertest.Audited(t, trail, len(want)+1); got[len(got)-1] != "reload_failed" {
		t.Errorf("audit log ends in %q", got[len(got)-1])
	}
	s.ReloadRefused()
	s.ReloadRefused() // This one is for a file that could not be read.
	if err := s.Reload(cfg); err != nil {
		t.Fatal(err)
	}
	last := servertest.Audited(t, trail, len(want)+3)[len(want):]
	if !slices.Equal(last, []string{"reload_failed", "reload_failed", "reload"}) {
		t.Errorf("audit log ends in %q", last)
	}
}
