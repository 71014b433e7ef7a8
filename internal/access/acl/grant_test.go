package acl_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

type login struct{ grant *acl.Grant }

func (l login) Grant() *acl.Grant { return l.grant }

const listGrant = `[
	{"permission": "deny", "action": "publish", "topic": "d/${clientid}/config", "retain": true},
	{"permission": "allow", "action": "all", "topic": "d/${clientid}/#", "qos": [1]},
	{"permission": "deny", "action": "subscribe", "topic": "news/secret"},
	{"permission": "deny", "action": "subscribe", "topic": "news/light", "qos": [1, 2]},
	{"permission": "allow", "action": "subscribe", "topic": "eq news/#"},
	{"permission": "deny", "action": "all", "topic": "eq open/#"},
	{"permission": "allow", "action": "publish", "topic": "${client_attrs.site}/100%/%u"}
]`

func TestAGrantDecidesBeforeTheRulesOfTheListener(t *testing.T) {
	t.Parallel()
	const (
		pub, sub, get = broker.ActionPublish, broker.ActionSubscribe, broker.ActionReceive
		object        = `{"pub": ["p/%c"], "sub": ["s/#"], "all": ["a"]}`
		file          = "pattern open/#\npattern deny d/c/never\n"
	)
	for _, c := range []struct {
		grant, file, mount string
		q                  broker.Access
		topic              string
		want               bool
	}{
		{listGrant, "", "", broker.Access{Action: pub, QoS: 1}, "d/c/config", true},
		{listGrant, "", "", broker.Access{Action: pub, QoS: 1, Retain: true}, "d/c/config", false},
		{listGrant, "", "", broker.Access{Action: broker.ActionWill, QoS: 1}, "d/c/x", true},
		{listGrant, "", "", broker.Access{Action: pub}, "d/c/x", false},
		{listGrant, "", "", broker.Access{Action: pub, QoS: 1}, "d/other/x", false},
		{listGrant, "", "", broker.Access{Action: sub, QoS: 1}, "d/c/+", true},
		{listGrant, "", "", broker.Access{Action: sub, QoS: 1}, "d/+/x", false},
		{listGrant, "", "", broker.Access{Action: get}, "d/c/x", true},
		{listGrant, "", "", broker.Access{Action: get, QoS: 2}, "d/c/x", false},
		{listGrant, "", "", broker.Access{Action: sub}, "news/#", true},
		{listGrant, "", "", broker.Access{Action: sub}, "news/x", false},
		{listGrant, "", "", broker.Access{Action: get}, "news/x", true},
		{listGrant, "", "", broker.Access{Action: get}, "news/secret", false},
		{listGrant, "", "", broker.Access{Action: get}, "news/light", true},
		{listGrant, "", "", broker.Access{Action: get, QoS: 1}, "news/light", false},
		{listGrant, "", "", broker.Access{Action: pub}, "news/x", false},
		{listGrant, "", "", broker.Access{Action: pub}, "here/100%/ann", true},
		{listGrant, "", "", broker.Access{Action: broker.ActionConnect}, "", true},
		{listGrant, "", "", broker.Access{Action: broker.ActionUnsubscribe}, "x", true},
		{listGrant, "", "acme/", broker.Access{Action: sub}, "acme/news/#", true},
		{listGrant, file, "", broker.Access{Action: pub, QoS: 1}, "d/c/x", true},
		{listGrant, file, "", broker.Access{Action: pub, QoS: 1}, "d/c/never", false},
		{listGrant, file, "", broker.Access{Action: pub}, "open/x", true},
		{listGrant, file, "", broker.Access{Action: sub}, "open/#", false},
		{listGrant, file, "", broker.Access{Action: get}, "open/x", true},
		{listGrant, file, "", broker.Access{Action: pub}, "else", false},
		{object, file, "", broker.Access{Action: pub}, "p/c", true},
		{object, file, "", broker.Access{Action: get}, "p/c", false},
		{object, file, "", broker.Access{Action: sub}, "s/+", true},
		{object, file, "", broker.Access{Action: get}, "a", true},
		{object, file, "", broker.Access{Action: pub}, "open/x", false},
		{"[]", "", "", broker.Access{Action: pub}, "x", false},
		{"null", "", "", broker.Access{Action: pub}, "x", false},
		{"{}", file, "", broker.Access{Action: sub}, "open/x", false},
	} {
		g, err := acl.ParseGrant([]byte(c.grant))
		if err != nil {
			t.Fatal(err)
		}
		o := acl.Options{MountPoints: map[string]string{"l": c.mount}}
		if c.file != "" {
			f, err := acl.Parse("acl", []byte(c.file))
			if err != nil {
				t.Fatal(err)
			}
			o.Rules = []*acl.Rules{f.Compile()}
		}
		c.q.Topic, c.q.Client = []byte(c.topic), &broker.Client{
			ID: "c", Username: "ann", HasUsername: true, Listener: "l", Granted: true,
			Auth: login{g}, Attributes: map[string][]string{"site": {"here"}},
		}
		a := acl.New(o)
		if got := a.Authorize(c.q); got != c.want || got != (a.Reason(c.q) == "it is allowed") {
			t.Errorf("%v %s by %.9s and %q: %v, %s", c.q.Action, c.topic, c.grant, c.file, got,
				a.Reason(c.q))
		}
	}
}

func TestRulesThatPassChangeNothingWhereNoneOfThemMatches(t *testing.T) {
	t.Parallel()
	grant, err := acl.ParseGrant([]byte(listGrant))
	if err != nil {
		t.Fatal(err)
	}
	f, err := acl.ParseRules("rules", []byte("default pass\ndeny read,write user=kitchen\n"))
	if err != nil {
		t.Fatal(err)
	}
	a := acl.New(acl.Options{Rules: []*acl.Rules{f.Compile()}})
	withToken := &broker.Client{ID: "c", Granted: true, Auth: login{grant}}
	device := &broker.Client{ID: "d", Username: "kitchen", HasUsername: true}
	other := &broker.Client{ID: "e"}
	for _, c := range []struct {
		client  *broker.Client
		topic   string
		spelled uint8
		want    bool
	}{
		{withToken, "d/c/x", 0, true},
		{withToken, "else", 0, false},
		{other, "else", 0, true},
		{other, "/api/v1/publish", 2, true},
		{device, "else", 0, false},
		{device, "/api/v1/publish", 2, false},
	} {
		q := broker.Access{
			Action: broker.ActionPublish, QoS: 1, Client: c.client, Topic: []byte(c.topic),
			Spelled: c.spelled,
		}
		if got := a.Authorize(q); got != c.want {
			t.Errorf("%s on %s: got %v", c.client.ID, c.topic, got)
		}
	}
}

func TestAGrantThatIsNotUnderstoodIsAnError(t *testing.T) {
	t.Parallel()
	const rule = `{"permission":"allow","action":"all","topic":"t"`
	for text, want := range map[string]string{
		`"all"`:                               "expected a list",
		`{"publish": ["t"]}`:                  `unknown field "publish"`,
		`{"pub": ["a/#/b"]}`:                  "rule 1",
		`{"pub": [""]}`:                       "rule 1",
		`{"pub": ["${zone}"]}`:                `not "${zone}"`,
		`[` + rule + `,"zone":"edge"}]`:       "zone: expected no such condition",
		`[` + rule + `,"qos":[3]}]`:           "0, 1 and 2",
		`[` + rule + `},{"action":"all"}]`:    "rule 2: expected the permission",
		`[{"permission":"deny","topic":"t"}]`: "expected the action",
		`[` + strings.Repeat(rule+"},", acl.MaxGrant) + rule + `}]`: "at most 1000",
	} {
		_, err := acl.ParseGrant([]byte(text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.60s: %v, want %s", text, err, want)
		}
	}
}
