package flow_test

import (
	"encoding/json"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

type lifecycle struct {
	ClientID, EventType, SessionIdentifier, PrincipalIdentifier string
	IPAddress, DisconnectReason, ConnectFailureReason           string
	Timestamp, VersionNumber                                    int64
	ClientInitiatedDisconnect                                   bool
	Topics                                                      []string
}

// nextEvent expects an event about the client dev.
func nextEvent(t *testing.T, c *servertest.Client, group, kind string) (e lifecycle) {
	t.Helper()
	p := c.Message()
	err := json.Unmarshal(p.Payload, &e)
	if err != nil || e.EventType != kind || e.Timestamp == 0 ||
		e.ClientID != "dev" || string(p.Topic) != "$aws/events/"+group+"/"+kind+"/dev" {
		t.Fatalf("got %s %s, want %s: %v", p.Topic, p.Payload, kind, err)
	}
	return e
}

func TestLifecycleEventsNeedNoFlow(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := beginFleet(t, dir, true, nil, "")
	defer func() { s.end() }()
	watcher := s.connect("watcher", "$aws/events/+/+/dev")
	uuid := regexp.MustCompile(`^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	var last lifecycle
	connects := func() {
		t.Helper()
		e := nextEvent(t, watcher, "presence", "connected")
		if e.VersionNumber <= last.VersionNumber || e.SessionIdentifier == last.SessionIdentifier ||
			!uuid.MatchString(e.SessionIdentifier) || e.IPAddress != "127.0.0.1" {
			t.Errorf("%+v follows %+v", e, last)
		}
		last = e
	}
	ends := func(why string) {
		t.Helper()
		e := nextEvent(t, watcher, "presence", "disconnected")
		if e.VersionNumber != last.VersionNumber || e.SessionIdentifier != last.SessionIdentifier ||
			e.DisconnectReason != why ||
			e.ClientInitiatedDisconnect != (why == "CLIENT_INITIATED_DISCONNECT") {
			t.Errorf("%+v follows %+v, want %s", e, last, why)
		}
	}
	for why, end := range map[string]func(*servertest.Client){
		"CLIENT_INITIATED_DISCONNECT": func(c *servertest.Client) { c.Send(&mqtt.Disconnect{}) },
		"CONNECTION_LOST":             func(c *servertest.Client) { _ = c.Close() },
		"CLIENT_ERROR":                func(c *servertest.Client) { c.Send(new(login("dev", ""))) },
		"API_INITIATED_DISCONNECT": func(c *servertest.Client) {
			c.Ping()
			s.broker.DisconnectIn("", "dev", mqtt.AdministrativeAction)
		},
	} {
		c := s.connect("dev")
		connects()
		end(c)
		ends(why)
	}

	dev := s.connect("dev", "a/#")
	connects()
	dev.Send(&mqtt.Unsubscribe{PacketID: 9, Filters: []string{"a/#"}})
	for _, kind := range []string{"subscribed", "unsubscribed"} {
		if e := nextEvent(t, watcher, "subscriptions", kind); e.PrincipalIdentifier != "ann" ||
			e.SessionIdentifier != last.SessionIdentifier ||
			len(e.Topics) != 1 || e.Topics[0] != "a/#" {
			t.Errorf("%+v follows %+v", e, last)
		}
	}
	silent := login("dev", "cert")
	silent.KeepAlive = 1
	servertest.Connect(t, s.addr, silent)
	ends("DUPLICATE_CLIENTID")
	if connects(); last.PrincipalIdentifier != "c0ffee" {
		t.Errorf("the principal is %s", last.PrincipalIdentifier)
	}
	ends("MQTT_KEEP_ALIVE_TIMEOUT")

	servertest.Connect(t, s.addr, login("dev", "mallory"))
	e := nextEvent(t, watcher, "presence", "connect_failed")
	if !uuid.MatchString(e.SessionIdentifier) || e.ConnectFailureReason != "AUTHORIZATION_FAILED" {
		t.Errorf("got %+v", e)
	}

	s.end()
	s = beginFleet(t, dir, true, nil, "")
	watcher = s.connect("watcher", "$aws/events/+/+/dev")
	s.connect("dev")
	connects()
}

func TestAFlowGetsEachEventOnce(t *testing.T) {
	t.Parallel()
	for things, want := range map[bool]string{
		false: `out {"eventType":"disconnected","disconnectReason":"closed"}`,
		true:  `out {"eventType":"disconnected","disconnectReason":"CONNECTION_LOST"}`,
	} {
		s := beginFleet(t, t.TempDir(), things, nil, toOut("f",
			"SELECT eventType, disconnectReason FROM '$aws/events/presence/+/dev', '$aws/events/thing/#'"))
		out := s.connect("watcher", "out")
		_ = s.connect("dev").Close()
		s.gets(out, `out {"eventType":"connected"}`, want)
		s.publish("$aws/events/thing/lamp/created", `{"eventType":"THING_EVENT"}`)
		s.gets(out, `out {"eventType":"THING_EVENT"}`)
		s.end()
	}
}

func TestLifecycleEventsHaveNoNeedlessEscapes(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), true, nil, "")
	defer s.end()
	watcher := s.connect("watcher", "$aws/events/subscriptions/subscribed/dev")
	const filter = "a/<&>\u2028\u2029"
	s.connect("dev", filter)
	if got := string(watcher.Message().Payload); !strings.Contains(got, filter) {
		t.Errorf("%q is not in %q", filter, got)
	}
}

func TestClientsCannotForgeLifecycleEvents(t *testing.T) {
	t.Parallel()
	const name = "$aws/events/presence/connected/victim"
	for _, c := range []struct {
		things bool
		file   string
	}{{true, ""}, {false, toOut("f", "SELECT * FROM '$aws/events/#'")}} {
		s := beginFleet(t, t.TempDir(), c.things, nil, c.file)
		watcher := s.connect("watcher", name)
		p := login("forger", "ann")
		p.Will = &mqtt.Will{Topic: name}
		forger, _ := servertest.Connect(t, s.addr, p)
		if code := forger.Publish(name, "{}", 1); code != mqtt.NotAuthorized {
			t.Errorf("PUBLISH gets %v", code)
		}
		visit := s.broker.Visit(&broker.Client{ID: "http"})
		err := visit.Publish(t.Context(), store.Message{Topic: name})
		if !errors.Is(err, mqtt.NotAuthorized) {
			t.Errorf("a request gets %v", err)
		}
		_ = forger.Close()
		testenv.Until(t, "the will is refused, too",
			func() bool { return s.broker.Stats().Dropped[broker.DropRefused] == 3 })
		if got := watcher.Ping(); len(got) > 0 {
			t.Errorf("got %s", got[0].Payload)
		}
		s.end()
	}
}

func TestWithoutThingsAndFlowsTheTopicsOfAWSAreOrdinary(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), false, nil, "")
	defer s.end()
	watcher, dev := s.connect("watcher", "$aws/#"), s.connect("dev")
	for _, name := range []string{"$aws/events/presence/connected/x", "$aws/rules/far/x"} {
		dev.Publish(name, "1", 1)
		s.gets(watcher, name+" 1")
	}
}
