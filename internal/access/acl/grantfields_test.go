package acl_test

import (
	"net"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

func TestEachSpellingOfARuleMeansTheSameInAllowAndDeny(t *testing.T) {
	t.Parallel()
	var (
		pub      = broker.Access{Action: broker.ActionPublish, QoS: 1, Topic: []byte("t/ann")}
		retained = broker.Access{Action: pub.Action, QoS: 1, Topic: pub.Topic, Retain: true}
		sub      = broker.Access{Action: broker.ActionSubscribe, QoS: 1, Topic: pub.Topic}
	)
	const all = `"action":"all","topic":"t/#",`
	for _, c := range []struct {
		fields  string
		q       broker.Access
		matches bool
	}{
		{`"action":"pub","topic":"t/#"`, pub, true},
		{`"action":"pub","topic":"t/#"`, sub, false},
		{`"action":"sub","topic":"t/#"`, sub, true},
		{`"action":"sub","topic":"t/#"`, pub, false},
		{`"Action":"all","TOPIC":"t/${.username}"`, pub, true},
		{`"action":"all","topics":["x","eq t/ann"]`, sub, true},
		{`"action":"all","topics":[]`, sub, false},
		{`"action":"all","topic":"x","topics":["t/#"]`, sub, false},
		{all + `"qos":1`, pub, true},
		{all + `"qos":0`, pub, false},
		{all + `"qos":"0,1"`, sub, true},
		{all + `"qos":"2"`, sub, false},
		{all + `"qos":["1",2]`, pub, true},
		{all + `"qos":[]`, pub, false},
		{all + `"qos":null,"retain":null`, retained, true},
		{all + `"retain":"all"`, retained, true},
		{all + `"retain":0`, retained, false},
		{all + `"retain":"0"`, pub, true},
		{all + `"retain":1`, pub, false},
		{all + `"retain":"true"`, retained, true},
		{all + `"id":7,"comment":"x"`, pub, true},
		{all + `"username_re":"^a.n"`, pub, true},
		{all + `"username_re":"^b"`, pub, false},
		{all + `"clientid_re":"\\d$"`, sub, true},
		{all + `"clientid_re":"ann"`, sub, false},
		{all + `"ipaddr":"192.0.2.1/24"`, pub, true},
		{all + `"ipaddr":"192.0.2.1"`, pub, false},
		{all + `"ipaddr":"192.0.2.7","username_re":"b"`, pub, false},
	} {
		const rest = `,{"permission":"allow","action":"all","topic":"#"}`
		for text, want := range map[string]bool{
			`[{"permission":"allow",` + c.fields + `}]`:            c.matches,
			`[{"permission":"deny",` + c.fields + `}` + rest + `]`: !c.matches,
		} {
			g, err := acl.ParseGrant([]byte(text))
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			c.q.Client = &broker.Client{
				ID: "c1", Username: "ann", HasUsername: true, Granted: true, Auth: login{g},
				RemoteAddr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 7)},
			}
			if got := acl.New(acl.Options{}).Authorize(c.q); got != want {
				t.Errorf("%v by %s: %v", c.q.Action, text, got)
			}
		}
	}
}

func TestADenyRuleThatIsNotUnderstoodIsNotSkipped(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"topic":"t","qos":"high"`:             "qos: expected",
		`"topic":"t","qos":1.5`:                "qos: expected",
		`"topic":"t","retain":2`:               "retain: expected",
		`"topic":"t","listener":"tcp:default"`: "listener: expected",
		`"topic":"t","username_re":"(?!a)"`:    "RE2",
		`"topic":"t","username_re":""`:         "username_re: expected",
		`"topic":"t","clientid_re":"a{900}"`:   "smaller",
		`"topic":"t","ipaddr":"here"`:          "ipaddr: expected",
		`"topic":"t","Permission":"allow"`:     "only once",
		`"topic":["t"]`:                        "topic: expected",
		`"topics":"t"`:                         "a list in topics",
		`"filter":"t"`:                         "expected a topic",
	} {
		_, err := acl.ParseGrant([]byte(`[{"permission":"deny","action":"all",` + fields + `}]`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", fields, err, want)
		}
	}
}
