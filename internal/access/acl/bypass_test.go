package acl

import (
	"io"
	"slices"
	"testing"

	"github.com/uniomq/unio/mqtt"
)

// A frontEnd is one of the formats for rules. In each format, joe may read and write below open,
// every client may use the topics of its own devices below dev, and admin may do everything.
type frontEnd struct {
	t     *testing.T
	rules string
	// denyA is a line that denies joe the topic open/a. It must be the first line.
	denyA string
	parse func(testing.TB, string) *Rules
}

func frontEnds(t *testing.T) map[string]*frontEnd {
	return map[string]*frontEnd{
		"acl_file": {
			t, "user joe\ntopic readwrite open/#\nuser admin\ntopic readwrite #\ntopic readwrite $SYS/#\npattern readwrite dev/%u/%c/#\npattern readwrite own/%c\npattern readwrite %u/#\n",
			"user joe\ntopic deny open/a\n",
			func(t testing.TB, text string) *Rules { return mustParse(t, text).Compile() },
		},
		"rules_file": {
			t, "default allow subscribe\nallow receive,write topic=open/# user=joe\nallow " +
				"receive,write topic=#,$SYS/# user=admin\nallow receive,write " +
				"topic=dev/%u/%c/#,own/%c,%u/#\n",
			"deny receive,write topic=open/a user=joe\n",
			func(t testing.TB, text string) *Rules { return mustParseRules(t, text).Compile() },
		},
	}
}

func (f *frontEnd) options(before string) Options {
	return Options{Rules: []*Rules{f.parse(f.t, before+f.rules)}}
}

// onBoth runs a test for each format, with a broker and a connection of admin.
func onBoth(
	t *testing.T, test func(t *testing.T, f *frontEnd, z *Authorizer, address string, admin *peer),
) {
	t.Parallel()
	for name, f := range frontEnds(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f.t = t
			z := New(f.options(""))
			address := serve(t, z)
			test(t, f, z, address, dial(t, address, named("admin")))
		})
	}
}

func (p *peer) want(topics ...string) {
	p.t.Helper()
	if got := p.received(); !slices.Equal(got, topics) {
		p.t.Errorf("%q came, want %q", got, topics)
	}
}

func (p *peer) publishAll(topics ...string) {
	p.t.Helper()
	for _, name := range topics {
		if code := p.publish(name); code.Failed() {
			p.t.Fatalf("publish to %s: %v", name, code)
		}
	}
}

// mustRetain publishes a retained message.
func (p *peer) mustRetain(name string) {
	p.t.Helper()
	code := p.PublishPacket(mqtt.Publish{
		Topic: []byte(name), QoS: 1, Retain: true, Payload: []byte("x"),
	})
	if code.Failed() {
		p.t.Fatalf("publish to %s: %v", name, code)
	}
}

func TestSubscriptionsDoNotBypassTheRules(t *testing.T) {
	onBoth(t, func(t *testing.T, _ *frontEnd, _ *Authorizer, address string, admin *peer) {
		admin.mustRetain("secret/retained")
		joe := dial(t, address, named("joe"))
		for _, filter := range []string{
			"#", "+/#", "$share/g/+/shared", "$share/g/#", "secret/retained", "+/a", "secret/+",
			"$SYS/#",
		} {
			joe.Subscribe(filter, 1)
		}
		admin.publishAll("secret/a", "secret/shared", "open/x", "open")
		got := joe.received()
		slices.Sort(got)
		// One message each for "#", for "+/#" and for the shared subscription.
		want := []string{"open", "open", "open", "open/x", "open/x", "open/x"}
		if !slices.Equal(got, want) {
			t.Errorf("joe receives %q", got)
		}
	})
}

func TestPublishingDoesNotBypassTheRules(t *testing.T) {
	onBoth(t, func(t *testing.T, _ *frontEnd, _ *Authorizer, address string, admin *peer) {
		joe := dial(t, address, named("joe"))
		aliased := mqtt.Publish{
			Topic: []byte("secret/b"), QoS: 1, Payload: []byte("x"), Retain: true,
		}
		aliased.Properties.SetTopicAlias(1)
		for _, way := range []string{"with an alias", "by the alias alone"} {
			if code := joe.PublishPacket(aliased); code != mqtt.NotAuthorized {
				t.Errorf("publishing %s is answered by %v", way, code)
			}
			aliased.Topic = nil
		}
		for _, name := range []string{
			"secret/a", "openx", "$share/g/open/x", "$SYS/open", "/open/x",
		} {
			if code := joe.publish(name); code != mqtt.NotAuthorized {
				t.Errorf("publishing to %s is answered by %v", name, code)
			}
		}
		if code := admin.publish("$SYS/x"); code != mqtt.NotAuthorized {
			t.Errorf("admin publishes below $SYS: %v", code)
		}
		will := named("joe")
		will.ClientID, will.Will =
			"other", &mqtt.Will{Topic: "secret/d", Retain: true, Payload: []byte("x")}
		if _, code := try(t, address, will); code != mqtt.NotAuthorized {
			t.Errorf("a will is answered by %v", code)
		}
		admin.Subscribe("#", 1)
		admin.want()
	})
}

func TestNamesOfClientsDoNotBypassTheRules(t *testing.T) {
	onBoth(t, func(t *testing.T, _ *frontEnd, _ *Authorizer, address string, admin *peer) {
		for _, who := range []struct{ user, id string }{
			{"+", "+"},
			{"#", "#"},
			{"joe/c", "x"},
			{"joe", "c/#"},
			{"bob", "+"},
			{"bob", "#"},
			{"victim/dev", "a"},
			{"$SYS", "$SYS"},
			{"", "victim/x"},
		} {
			c := named(who.user)
			c.ClientID = who.id
			p := dial(t, address, c)
			for _, filter := range []string{"dev/#", "own/#", "victim/#", "$SYS/#"} {
				p.Subscribe(filter, 1)
			}
			if code := p.publish("dev/victim/c/x"); code != mqtt.NotAuthorized {
				t.Errorf("%q@%q publishes to the victim: %v", who.user, who.id, code)
			}
			admin.publishAll("dev/victim/c/x", "dev/joe/c/x", "own/victim", "own/victim/x",
				"victim/dev/x", "dev/joe/c/x/y")
			p.want()
		}
	})
}

func TestNULInNamesDoesNotBypassTheRules(t *testing.T) {
	onBoth(t, func(t *testing.T, _ *frontEnd, _ *Authorizer, address string, _ *peer) {
		for _, c := range []*mqtt.Connect{
			{
				Version: mqtt.V5, CleanStart: true, ClientID: "a", HasUsername: true,
				Username: "admin\x00joe",
			},
			{
				Version: mqtt.V5, CleanStart: true, ClientID: "a\x00b", HasUsername: true,
				Username: "joe",
			},
		} {
			if _, code := try(t, address, c); code != mqtt.MalformedPacket {
				t.Errorf("a NUL in CONNECT is answered by %v", code)
			}
		}
		joe := dial(t, address, named("joe"))
		joe.Send(&mqtt.Publish{Topic: []byte("open/\x00/secret"), QoS: 1, PacketID: 1})
		if d, ok := joe.Receive().(*mqtt.Disconnect); !ok || !d.Reason.Failed() {
			t.Errorf("a NUL in a topic is answered by %+v", d)
		}
	})
}

// storedAs returns a CONNECT packet for a persistent session.
func storedAs(user string) *mqtt.Connect {
	c := named(user)
	c.CleanStart = false
	c.Properties.SetSessionExpiry(3600)
	return c
}

// leave disconnects and waits until the broker has closed the connection.
func (p *peer) leave(d *mqtt.Disconnect) {
	p.t.Helper()
	p.Send(d)
	if _, err := p.Read(make([]byte, 1)); err != io.EOF {
		p.t.Fatalf("the broker answers to DISCONNECT: %v", err)
	}
}

func TestQueuedMessagesAreCheckedAgainstNewRules(t *testing.T) {
	onBoth(t, func(t *testing.T, f *frontEnd, z *Authorizer, address string, admin *peer) {
		joe := dial(t, address, storedAs("joe"))
		joe.Subscribe("open/#", 1)
		joe.leave(&mqtt.Disconnect{})
		admin.publishAll("open/a", "open/b")
		z.Set(f.options(f.denyA))
		joe = dial(t, address, storedAs("joe"))
		joe.want("open/b")
		admin.publishAll("open/a", "open/b") // for the stored subscription
		joe.want("open/b")
		z.Set(f.options(""))
		admin.publishAll("open/a")
		joe.want("open/a")
	})
}

func TestRetainedMessagesAreCheckedAgainstNewRules(t *testing.T) {
	onBoth(t, func(t *testing.T, f *frontEnd, z *Authorizer, address string, admin *peer) {
		joe := dial(t, address, named("joe"))
		joe.mustRetain("open/a")
		admin.mustRetain("open/c")
		for _, there := range []bool{true, false} { // whether joe, the publisher, is connected
			for _, denied := range []string{"", f.denyA} {
				z.Set(f.options(denied))
				other := named("admin")
				other.ClientID = "reader"
				reader := dial(t, address, other)
				reader.Subscribe("open/#", 1)
				got := reader.received()
				slices.Sort(got)
				want := []string{"open/a", "open/c"}
				if denied != "" {
					want = want[1:]
				}
				if !slices.Equal(got, want) {
					t.Errorf("joe is there: %v, denied %q: %q came, want %q",
						there, denied, got, want)
				}
			}
			if there {
				joe.leave(&mqtt.Disconnect{})
			}
		}
	})
}

func TestWillsAreCheckedAgainstNewRules(t *testing.T) {
	onBoth(t, func(t *testing.T, f *frontEnd, z *Authorizer, address string, admin *peer) {
		admin.Subscribe("open/#", 1)
		for _, denied := range []string{"", f.denyA} {
			z.Set(f.options(""))
			c := named("joe")
			c.Will = &mqtt.Will{Topic: "open/a", QoS: 1, Payload: []byte("x")}
			joe := dial(t, address, c)
			z.Set(f.options(denied))
			joe.leave(&mqtt.Disconnect{Reason: mqtt.DisconnectWithWill})
			// This CONNECT is handled after the end of the first connection.
			dial(t, address, named("joe")).leave(&mqtt.Disconnect{})
			if denied == "" {
				admin.want("open/a")
			} else {
				admin.want()
			}
		}
	})
}

// TestRulesFilesRefuseTooWideSubscriptions checks what an ACL file cannot do.
func TestRulesFilesRefuseTooWideSubscriptions(t *testing.T) {
	t.Parallel()
	z := New(Options{Rules: []*Rules{mustParseRules(t,
		"deny read topic=open/secret/#\nallow read topic=open/#\nallow connect user!=ghost\ndefault deny connect").Compile()}})
	address := serve(t, z)
	joe := dial(t, address, named("joe"))
	for filter, want := range map[string]mqtt.ReasonCode{
		"open/a": mqtt.GrantedQoS1, "open/+": mqtt.NotAuthorized, "open/+/x": mqtt.NotAuthorized,
		"open/#": mqtt.NotAuthorized, "#": mqtt.NotAuthorized,
		"$share/g/open/#": mqtt.NotAuthorized, "$share/g/open/a": mqtt.GrantedQoS1,
		"open/secret": mqtt.NotAuthorized,
	} {
		if got, err := joe.TrySubscribe(filter, 1); err != nil || got != want {
			t.Errorf("%s: %v, %v, want %v", filter, got, err, want)
		}
	}
	if _, code := try(t, address, named("ghost")); code != mqtt.NotAuthorized {
		t.Errorf("ghost connects: %v", code)
	}
}
