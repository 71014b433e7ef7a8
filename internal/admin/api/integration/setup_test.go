package integration_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/uniomq/unio/config"
	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestAnOperatorPublishes(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	conn := d.connect("a")
	conn.Subscribe("x/#", 1)
	d.do("POST", "/publish", map[string]any{
		"topic": "x/y", "text": "hello", "content_type": "text/plain",
		"user_properties": [][2]string{{"by", "me"}},
	}, nil)
	p, ok := conn.Receive().(*mqtt.Publish)
	if !ok || string(p.Payload) != "hello" || string(p.Properties.ContentType) != "text/plain" {
		t.Errorf("got %v", p)
	}
	for field, body := range map[string]map[string]any{
		"body.topic": {"topic": "x/#"}, "body": {"topic": "x", "content_type": "a\x00"},
	} {
		err := d.operator.Do(t.Context(), "POST", "/publish", nil, body, nil)
		if e, ok := errors.AsType[*adminclient.Problem](err); !ok || e.Field != field {
			t.Errorf("%v: %v", body, err)
		}
	}
}

func TestAConfigurationIsCheckedAndNotUsed(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	var found struct {
		OK       bool
		Mistakes []struct {
			Line   int
			Option string
		}
	}
	d.do("POST", "/config/validate", map[string]any{"text": "listener 1883\nmax_qos 7\n"}, &found)
	if found.OK || len(found.Mistakes) != 1 || found.Mistakes[0].Line != 2 {
		t.Errorf("found %+v", found)
	}
	d.do("POST", "/config/validate", map[string]any{"text": "listener 1883\n"}, &found)
	if !found.OK {
		t.Errorf("found %+v", found)
	}
	var now struct{ Text string }
	d.do("GET", "/config", nil, &now)
	if !strings.Contains(now.Text, "allow_duplicate_messages false") {
		t.Errorf("the configuration is\n%s", now.Text)
	}
	d.refused(d.operator, "POST", "/config/reload", "no_reload")
	d.refused(d.operator, "GET", "/config/diff", "no_reload")
}

func TestTheBrokerDescribesItself(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		cfg.Persistence = true
		dir := filepath.Dir(cfg.Listeners[0].Path)
		l := &cfg.Listeners[0]
		l.PasswordFile, l.ACLFile = filepath.Join(dir, "passwd"), filepath.Join(dir, "acl")
		servertest.Write(t, l.PasswordFile, "joe:"+servertest.SecretHash+"\n")
		servertest.Write(t, l.ACLFile, "topic #\n")
		cfg.PersistenceLocation = dir
	})
	d.connect("a")
	var listeners struct {
		Items []struct {
			Protocol string
			Clients  map[string]int
		}
	}
	d.do("GET", "/listeners", nil, &listeners)
	if l := listeners.Items; len(l) != 1 || l[0].Protocol != "mqtt" || l[0].Clients["5.0"] != 1 {
		t.Errorf("the listeners are %+v", l)
	}
	var answer struct{ Allow bool }
	d.do("GET", "/explain", nil, &answer, "action", "publish", "topic", "a", "client", "x")
	if !answer.Allow {
		t.Error("publishing is denied")
	}
	backup, err := d.operator.Open(t.Context(), "GET", "/backup", nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer backup.Close()
	if n, err := io.Copy(io.Discard, backup); err != nil || n == 0 {
		t.Errorf("the backup has %d bytes: %v", n, err)
	}
	d.refused(d.operator, "GET", "/dynamic-security/clients", "no_dynamic_security")
	var users struct{ Items []struct{ Name string } }
	d.do("GET", "/users", nil, &users)
	var rules struct{ Items []struct{ Text string } }
	d.do("GET", "/rules", nil, &rules)
	if len(users.Items) != 1 || users.Items[0].Name != "joe" || len(rules.Items) != 1 ||
		rules.Items[0].Text != "topic #\n" {
		t.Errorf("the users are %+v, and the rules %+v", users, rules)
	}
	var top struct{ Queued []any }
	d.do("GET", "/top", nil, &top)
	if top.Queued == nil {
		t.Error("there is no ranking by queues")
	}
	d.do("GET", "/certificates", nil, nil)
	d.do("GET", "/nodes", nil, nil)
	d.do("GET", "/bridges", nil, nil)
	d.do("GET", "/logs", nil, nil)
}

func TestProblemsNameTheirClient(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) { cfg.MaxQueuedMessages = 10 })
	for range 6 {
		_ = d.connect("restless").Close()
	}
	conn := d.connect("slow")
	conn.Subscribe("x", 1)
	_ = conn.Close()
	d.away("slow")
	other := d.connect("other")
	for range 12 {
		other.Publish("x", "", 1)
	}
	var found struct {
		Items []struct {
			Kind, Client, Cause string
			Count               int
		}
	}
	want := map[string]string{"flapping": "restless", "slow": "slow", "dropped": "slow"}
	d.do("GET", "/problems", nil, &found)
	for _, p := range found.Items {
		if want[p.Kind] == p.Client {
			delete(want, p.Kind)
		}
	}
	if len(want) > 0 {
		t.Errorf("%v are missing in %+v", want, found.Items)
	}
}

func TestWhatOperatorsHaveDoneIsOnRecord(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.do("POST", "/publish", map[string]any{"topic": "x"}, nil)
	var found struct {
		Items []struct {
			Operation string
			Status    int
			Details   map[string]string
		}
	}
	d.do("GET", "/audit", nil, &found)
	if len(found.Items) != 1 || found.Items[0].Details["topic"] != "x" {
		t.Errorf("the record is %+v", found.Items)
	}
}

func TestARefusedReloadIsOnRecordAsRefused(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.ReloadConfig = func() error { return errors.New("a mistake") }
	var answer struct{ OK bool }
	d.do("POST", "/config/reload", nil, &answer)
	if answer.OK {
		t.Error("the reload was not refused")
	}
	testenv.Eventually(t, func() error {
		var found struct{ Items []struct{ Status int } }
		d.do("GET", "/audit", nil, &found)
		if len(found.Items) != 1 || found.Items[0].Status != http.StatusUnprocessableEntity {
			return fmt.Errorf("the record is %+v", found.Items)
		}
		return nil
	})
}

// A listener on all addresses has a socket for IPv4 and one for IPv6.
func TestAListenerCountsTheClientsOfAllItsSockets(t *testing.T) {
	t.Parallel()
	port := uint16(testenv.FreePort(t))
	d := start(t, func(cfg *config.Config) {
		l := &cfg.Listeners[0]
		l.Path, l.Port = "", port
	})
	d.connect("a")
	for range 20 {
		var listeners struct {
			Items []struct{ Clients map[string]int }
		}
		d.do("GET", "/listeners", nil, &listeners)
		if l := listeners.Items; len(l) != 1 || l[0].Clients["5.0"] != 1 {
			t.Fatalf("the listeners are %+v", l)
		}
	}
}
