package unio

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestTheTimelineOfAServerSaysWhy(t *testing.T) {
	t.Parallel()
	s := start(t, servertest.Configure(t), nil)
	events := s.timeline.Follow(timeline.Filter{}, 0)
	defer events.Close()
	if _, code := servertest.Login(t, s, "", ""); code != mqtt.NotAuthorized {
		t.Errorf("CONNACK has %v", code)
	}
	got, _, err := events.Next(t.Context(), 10)
	if err != nil || len(got) != 1 {
		t.Fatalf("%+v, %v", got, err)
	}
	if e := &got[0]; e.Event != reason.Refused || e.Cause != "credentials" || e.Client != "id-" ||
		!strings.Contains(e.Reason, "allow_anonymous") {
		t.Errorf("%+v", e)
	}
}

// TestAnAnonymousClientAndAWrongPasswordLeaveDifferentLines has both kinds of log.
func TestAnAnonymousClientAndAWrongPasswordLeaveDifferentLines(t *testing.T) {
	t.Parallel()
	users := filepath.Join(t.TempDir(), "users")
	servertest.Write(t, users, "ann:"+servertest.SecretHash+"\n")
	for asJSON, want := range map[bool][]string{
		false: {
			"not authorised. Cause: password_file: no user name; chain: anonymous clients are refused " +
				"(allow_anonymous false).",
			"not authorised. Cause: password_file: wrong password.",
		},
		true: {`"option":"allow_anonymous","limit":"false"`, `"reason":"password_file: wrong password"`},
	} {
		cfg := servertest.Configure(t)
		cfg.Listeners[0].PasswordFile = users
		var out testenv.Buffer
		s := start(t, cfg, slog.New(mosqlog.New(&out,
			config.Log{Types: config.LogNotice, JSON: asJSON})))
		_, _ = servertest.Login(t, s, "", "")
		_, _ = servertest.Login(t, s, "ann", "wrong")
		if err := s.Shutdown(t.Context()); err != nil { // after this the log has both
			t.Fatal(err)
		}
		for _, w := range want {
			if n := strings.Count(out.String(), w); n != 1 {
				t.Errorf("%d lines have %s:\n%s", n, w, out.String())
			}
		}
	}
}

func TestExplainKnowsTheStateOfAServer(t *testing.T) {
	t.Parallel()
	cfg := servertest.Configure(t, "max_connections 1", "auth_ban_attempts 2")
	users := filepath.Join(t.TempDir(), "users")
	servertest.Write(t, users, "ann:"+servertest.SecretHash+"\n")
	cfg.Listeners[0].PasswordFile = users
	s := start(t, cfg, nil)
	asks := func(user, client, want string) {
		t.Helper()
		a, err := s.Explain(Question{
			Action: "connect", ClientID: client, Username: user, Version: mqtt.V5,
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(a.Allow, " ", a.Option, " ", a.Limit); got != want {
			t.Errorf("%s: got %s, want %s", user, got, want)
		}
	}
	for _, password := range []string{"wrong", "other"} {
		_, _ = servertest.Login(t, s, "bob", password)
	}
	asks("bob", "x", "false auth_ban_attempts 2")
	asks("ann", "x", "true  ")
	if _, code := servertest.Login(t, s, "ann", "secret"); code != mqtt.Success {
		t.Fatal(code)
	}
	asks("ann", "x", "false max_connections 1")
	asks("ann", "id-ann", "true  ")
}

func TestTheOperatorIsNamedWhereverAClientWasDisconnected(t *testing.T) {
	t.Parallel()
	cfg := servertest.Configure(t)
	cfg.Listeners[0].AllowAnonymous = true
	var out testenv.Buffer
	s := start(t, cfg, slog.New(mosqlog.New(&out, config.Log{Types: config.LogAll})))
	events := s.timeline.Follow(
		timeline.Filter{Events: []reason.Event{reason.Disconnected}}, 0)
	defer events.Close()
	for _, act := range []func(broker.Session) error{
		func(c broker.Session) error {
			c.Disconnect(errors.New("by the operator ann"))
			return nil
		},
		func(c broker.Session) error {
			return c.Remove(t.Context(),
				fmt.Errorf("by the operator ann: %w", mqtt.AdministrativeAction))
		},
	} {
		conn, _ := servertest.Login(t, s, "", "")
		client, ok := s.Broker().Session("id-", "")
		if !ok {
			t.Fatal("no session")
		}
		if err := act(client); err != nil {
			t.Error(err)
		}
		if d, ok := conn.Receive().(*mqtt.Disconnect); !ok ||
			d.Reason != mqtt.AdministrativeAction || len(d.Properties.ReasonString) > 0 {
			t.Errorf("the client got %+v", d)
		}
		got, _, err := events.Next(t.Context(), 10)
		if err != nil || len(got) != 1 || got[0].Cause != "administrative_action" ||
			got[0].By != "broker" || got[0].Reason != "by the operator ann" {
			t.Errorf("%+v, %v", got, err)
		}
	}
	if n := s.Broker().Stats().EndedBy[broker.EndAdministrative]; n != 2 {
		t.Errorf("%d ends were counted", n)
	}
	want := regexp.MustCompile(
		`Client id- \S+ disconnected: administrative action\. Cause: by the operator ann\.\n`)
	if n := len(want.FindAllString(out.String(), -1)); n != 2 {
		t.Errorf("%d lines say so:\n%s", n, out.String())
	}
}
