package unio

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// openLog opens a log that goes to its topics alone, and ends with the test.
func openLog(t *testing.T) *Log {
	t.Helper()
	log, err := OpenLog(config.Log{Types: config.LogAll, Topic: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	return log
}

// nextOf returns the next message of a topic.
func nextOf(c *servertest.Client, topic string) *mqtt.Publish {
	for {
		if p := c.Message(); string(p.Topic) == topic {
			return p
		}
	}
}

func TestTheLogIsPublishedByKind(t *testing.T) {
	t.Parallel()
	log := openLog(t)
	s := start(t, servertest.OnSockets(t, "a"), log.Logger)
	watcher, _ := servertest.Login(t, s, "watcher", "x")
	watcher.Subscribe("$SYS/broker/log/#", 0)
	log.Debug("not published")
	log.Warn("careful")
	p := nextOf(watcher, "$SYS/broker/log/W")
	if string(p.Payload) != "Warning: careful" || p.Retain {
		t.Errorf("got %q, retain %v", p.Payload, p.Retain)
	}
}

// TestALineThatPublishingTheLogCausesIsPublished has a client that subscribes to the log and may
// not receive it. That it is denied a line is a line itself.
func TestALineThatPublishingTheLogCausesIsPublished(t *testing.T) {
	t.Parallel()
	rules := filepath.Join(t.TempDir(), "rules")
	servertest.Write(t, rules,
		"allow read topic=$SYS/#\ndeny receive topic=$SYS/# user=eve priority=1\n")
	cfg := servertest.OnSockets(t, "a")
	cfg.Listeners[0].RulesFile = rules
	log := openLog(t)
	s := start(t, cfg, log.Logger)
	ann, _ := servertest.Login(t, s, "ann", "x")
	eve, _ := servertest.Login(t, s, "eve", "x")
	ann.Subscribe("$SYS/broker/log/#", 0)
	eve.Subscribe("$SYS/broker/log/W", 0)
	log.Warn("careful")
	for line := ""; !strings.HasPrefix(line,
		"Denied delivery to client id-eve of '$SYS/broker/log/W'"); {
		line = string(nextOf(ann, "$SYS/broker/log/N").Payload)
	}
}

func TestDenialsAreLoggedAndToldToClients(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	rules, trail := filepath.Join(dir, "rules"), filepath.Join(dir, "audit")
	servertest.Write(t, rules, "allow read,write topic=a\ndeny connect user=eve\n")
	cfg := servertest.OnSockets(t, "a")
	cfg.Listeners[0].RulesFile, cfg.ExplainToClient, cfg.AuditLog = rules, true, trail
	var out testenv.Buffer
	s := start(t, cfg, slog.New(slog.NewTextHandler(&out, nil)))
	why := "no rule matched, default deny"
	conn, _ := servertest.Login(t, s, "ann", "x")
	conn.Send(&mqtt.Publish{Topic: []byte("b"), QoS: 1, PacketID: 1})
	if ack, ok := conn.Receive().(*mqtt.Ack); !ok ||
		ack.Reason != mqtt.NotAuthorized || string(ack.Properties.ReasonString) != why {
		t.Errorf("PUBACK is %+v", ack)
	}
	_, ack := servertest.Connect(t, s.Addrs()[0], mqtt.Connect{
		Version: mqtt.V5, CleanStart: true, ClientID: "e", HasUsername: true, Username: "eve",
	})
	if got, want := string(ack.Properties.ReasonString),
		rules+":2: deny connect user=eve"; got != want || ack.Reason != mqtt.NotAuthorized {
		t.Errorf("CONNACK says %v, %q", ack.Reason, got)
	}
	servertest.Write(t, rules,
		"allow read,write topic=a\ndeny connect user=eve\ndeny connect user=ann\n")
	reload(t, s, cfg)
	if d, ok := conn.Receive().(*mqtt.Disconnect); !ok ||
		d.Reason != mqtt.NotAuthorized ||
		string(d.Properties.ReasonString) != rules+":3: deny connect user=ann" {
		t.Errorf("DISCONNECT is %+v", d)
	}
	if err := s.Shutdown(t.Context()); err != nil { // after this the log has the end of ann
		t.Fatal(err)
	}
	log := out.String()
	for _, want := range []string{
		"Denied publish of client id-ann to 'b' (q1, r0): no rule matched, default deny",
		"Denied connect of client e: " + rules + ":2: deny connect user=eve",
		"] disconnected: not authorised. Cause: the rules no longer allow it to be " +
			"connected: " + rules + ":3: deny connect user=ann.",
	} {
		if !strings.Contains(log, want) {
			t.Errorf("the log has no line %q:\n%s", want, log)
		}
	}
	if got, want := servertest.Audited(t, trail, 2),
		[]string{"denied ann", "denied eve"}; len(got) < 2 || !slices.Equal(got[:2], want) {
		t.Errorf("audit log %q, want %q first", got, want)
	}
}
