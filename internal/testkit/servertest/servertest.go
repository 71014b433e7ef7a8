// Package servertest is what tests of a server and of its parts share: configurations that listen
// on Unix sockets, users, and Client, which sends and expects one packet after the other. Only
// tests use it.
package servertest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// Timeout bounds what a test waits for. It is long enough for an overloaded machine.
const Timeout = 30 * time.Second

// SecretHash and OtherHash are the hashes of "secret" and "other", PBKDF2 with few iterations.
const (
	SecretHash = "$7$10$c2FsdHNhbHRzYWx0$OdxDgWbUtQ3rYBqrOnceLeJsCWSJOaQkrqenov92XcKlDDbZKJpjESlXxTkg6+23m/QslJwUPE1cq2uoOJN1JQ=="
	OtherHash  = "$7$10$c2FsdHNhbHRzYWx0$+70PPx5vENz7gN32nok2BQQ4mkao1hSGK/imV+N+tmb0bXuxW1mEf8A0xweYf1nqHnx4Pt0UHLqVIjhBVn//Pg=="
)

// OnSockets returns a configuration that listens on Unix sockets of a new folder.
func OnSockets(t testing.TB, names ...string) *config.Config {
	t.Helper()
	dir := testenv.ShortDir(t)
	cfg := config.Default()
	like := cfg.Listeners[0]
	like.Port, like.Address = 0, ""
	cfg.Listeners, cfg.LocalOnly = nil, false
	for _, name := range names {
		like.Path = filepath.Join(dir, name)
		cfg.Listeners = append(cfg.Listeners, like)
	}
	return cfg
}

// Configure returns a configuration with a Unix socket and these lines.
func Configure(t testing.TB, lines ...string) *config.Config {
	t.Helper()
	socket := OnSockets(t, "a").Listeners[0].Path
	text := "listener 0 " + socket + "\nallow_anonymous false\n" + strings.Join(lines, "\n") + "\n"
	cfg, err := config.Parse("unio.conf", strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// Audited returns the events of an audit log, each as "EVENT USER", when there are as many as n:
// they are written by a goroutine.
func Audited(t testing.TB, path string, n int) []string {
	t.Helper()
	var all []string
	testenv.Eventually(t, func() error {
		if all = events(t, path); len(all) < n {
			return fmt.Errorf("the audit log has %q, want %d events", all, n)
		}
		return nil
	})
	return all
}

// events returns what an audit log has, as Audited does, but for a line that is not at its end.
func events(t testing.TB, path string) []string {
	t.Helper()
	text := testenv.ReadFile(t, path)
	var all []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasSuffix(line, "\n") {
			break
		}
		var e struct{ Event, User string }
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		all = append(all, strings.TrimSpace(e.Event+" "+e.User))
	}
	return all
}

// Write writes a file.
func Write(t testing.TB, path, text string) {
	t.Helper()
	testenv.WriteFile(t, path, text)
}

// Login connects a user by MQTT 5 to the first listener of a server, and returns the reason in
// CONNACK.
func Login(
	t testing.TB, s interface{ Addrs() []net.Addr }, user, password string,
) (*Client, mqtt.ReasonCode) {
	t.Helper()
	conn, ack := Connect(t, s.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: "id-" + user,
		HasUsername: user != "", Username: user, HasPassword: user != "",
		Password: []byte(password),
	})
	return conn, ack.Reason
}

// WebLogin logs in by MQTT 5 over WebSocket, with headers of the upgrade request. It returns the
// status of the answer and, if that is an upgrade, CONNACK's reason.
func WebLogin(
	nc net.Conn, user, password string, headers ...string,
) (status int, reason mqtt.ReasonCode, err error) {
	packet := (&mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: "id-" + user,
		HasUsername: true, Username: user, HasPassword: true, Password: []byte(password),
	}).Append(nil, mqtt.V5)
	request := append([]string{
		"GET /mqtt HTTP/1.1", "Host: x", "Connection: Upgrade", "Upgrade: websocket",
		"Sec-WebSocket-Version: 13", "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==",
		"Sec-WebSocket-Protocol: mqtt",
	}, headers...)
	// binary, with a mask that changes nothing
	frame := append([]byte{0x82, 0x80 | byte(len(packet)), 0, 0, 0, 0}, packet...)
	if _, err := nc.Write(append([]byte(strings.Join(request, "\r\n")+"\r\n\r\n"),
		frame...)); err != nil {
		return 0, 0, err
	}
	r := bufio.NewReader(nc)
	a, err := http.ReadResponse(r, nil)
	if err != nil {
		return 0, 0, err
	}
	defer a.Body.Close()
	if a.StatusCode != http.StatusSwitchingProtocols {
		return a.StatusCode, 0, nil
	}
	var head [2 + 2 + 1 + 1]byte // of the frame; type and length; flags; reason
	_, err = io.ReadFull(r, head[:])
	return a.StatusCode, mqtt.ReasonCode(head[len(head)-1]), err
}
