package acl

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/topic"
)

const bridgeState = "$SYS/broker/connection/edge/state"

func pick[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// someLines returns some of the lines, in a random order.
func someLines(r *rand.Rand, lines ...string) string {
	var text strings.Builder
	for _, i := range r.Perm(len(lines))[:r.IntN(len(lines))] {
		text.WriteString(lines[i] + "\n")
	}
	return text.String()
}

// drawRules returns rules of any kind that a listener can have.
func drawRules(t *testing.T, r *rand.Rand) *Rules {
	t.Helper()
	acl := someLines(r, "topic readwrite $SYS/#", "topic read a/#", "topic deny a/b", "user ann",
		"topic write #", "pattern readwrite %c/#", "pattern write $SYS/broker/connection/%c/state")
	rules := someLines(r, "allow write topic=$SYS/#", "allow read,write user=ann topic=a/#",
		"deny write anonymous=yes topic=a/b", "allow read,write topic=%c/+ qos=1",
		"deny connect client=a", "allow read address=10.0.0.0/8 topic=#", "deny read topic=+/b",
		"group lan address=10.0.0.0/8", "allow write group=lan topic=edge/#")
	switch r.IntN(5) {
	case 0:
		return mustParse(t, acl).Compile()
	case 1:
		return mustParse(t, goAuthFormat+"\n"+acl).Compile()
	case 2:
		return WildcardTemp()
	}
	defaults := pick(r, "", "default allow", "default pass", "default pass\ndefault deny publish")
	return mustParseRules(t, defaults+"\n"+rules).Compile()
}

func drawOptions(t *testing.T, r *rand.Rand) Options {
	t.Helper()
	o := Options{Listeners: map[string][]*Rules{}, Tenants: r.IntN(4) == 0}
	for _, listener := range []string{"one", "two"} {
		o.Listeners[listener] = nil
		for range r.IntN(3) {
			o.Listeners[listener] = append(o.Listeners[listener], drawRules(t, r))
		}
	}
	return o
}

// fixedGrant is a Granter.
type fixedGrant struct{ grant *Grant }

func (g fixedGrant) Grant() *Grant { return g.grant }

func drawClient(t *testing.T, r *rand.Rand) *broker.Client {
	t.Helper()
	c := &broker.Client{
		ID: pick(r, "edge", "a", "kitchen"), Username: pick(r, "", "ann", "bob"),
		Listener: pick(r, "one", "two", "of another node"), Bridge: r.IntN(4) == 0,
		RemoteAddr: &net.TCPAddr{IP: net.IPv4(pick[byte](r, 10, 192), 0, 0, 1)},
	}
	c.HasUsername = c.Username != ""
	c.LoggedIn = c.HasUsername && r.IntN(2) == 0
	return c
}

func drawRequest(r *rand.Rand, c *broker.Client) broker.Access {
	q := broker.Access{Client: c, Action: pick(r, listed...), QoS: byte(r.IntN(2))}
	if q.Action != broker.ActionConnect {
		q.Topic = []byte(pick(r, bridgeState, "$SYS/x", "a", "a/b", "edge/b", "kitchen/c"))
	}
	return q
}

func TestDefaultPassChangesNothingForOthers(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	console := mustParseRules(t, "default pass\nallow read,write user=kitchen topic=kitchen/#\n"+
		"deny read,write user=kitchen priority=-1").Compile()
	grant, err := ParseGrant([]byte(`[{"permission": "allow", "action": "all", "topic": "a/#"}]`))
	if err != nil {
		t.Fatal(err)
	}
	for range 500 {
		o := drawOptions(t, r)
		with := o
		with.Rules, with.Listeners = []*Rules{console}, map[string][]*Rules{}
		for listener, rules := range o.Listeners {
			with.Listeners[listener] = append(slices.Clone(rules), console)
		}
		before, after := New(o), New(with)
		for range 100 {
			c := drawClient(t, r)
			if c.LoggedIn && r.IntN(3) == 0 {
				c.Auth, c.Granted = fixedGrant{grant}, true
			}
			q := drawRequest(r, c)
			q.Source, q.Spelled = r.IntN(8) == 0, uint8(r.IntN(8)/7)
			want := before.Authorize(q)
			got, why := after.Explain(q)
			denies := slices.ContainsFunc(why, func(e Explanation) bool { return !e.Allow })
			if got != want || got && denies {
				t.Fatalf("%v %s by %+v: got %v, because of %+v", q.Action, q.Topic, c, got, why)
			}
		}
	}
}

func TestWhatAClientMayDoIsReachable(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	for range 500 {
		z := New(drawOptions(t, r))
		for range 40 {
			c := drawClient(t, r)
			q := drawRequest(r, c)
			if q.Action == broker.ActionConnect || filterActions.has(q.Action) {
				continue
			}
			connect := broker.Access{Client: c, Action: broker.ActionConnect}
			isAllowed := z.Authorize(q) && z.Authorize(connect)
			if q.Action == broker.ActionReceive {
				subscribe := q
				subscribe.Action = broker.ActionSubscribe
				isAllowed = isAllowed && z.Authorize(subscribe)
			}
			supposed := &broker.Client{
				Username: c.Username, HasUsername: c.HasUsername, Listener: c.Listener,
			}
			open := z.Reachable(supposed, []string{AllTopics})
			if isAllowed && !slices.ContainsFunc(open, func(filter string) bool {
				return filter == AllTopics || topic.Match(filter, string(q.Topic))
			}) {
				t.Fatalf("%+v may %v %s, which is not in %q", c, q.Action, q.Topic, open)
			}
		}
	}
}

func TestWhatTheRulesRuleOutIsNotReachable(t *testing.T) {
	t.Parallel()
	for rules, want := range map[string]string{
		"allow write topic=a/+/c\ndeny write topic=#":       "[a/+/c]",
		"deny write topic=a/#\nallow write topic=a/b":       "[]",
		"deny write topic=a/# qos=1\nallow write topic=a/b": "[a/b]",
		"allow write user=ann topic=#":                      "[]",
		"allow write role=admin topic=#":                    "[]",
		"allow receive topic=#":                             "[]",
		"deny connect anonymous=yes\nallow write topic=#":   "[]",
		"allow write topic=%c/x,%u/y,b":                     "[a/x]",
	} {
		z := New(Options{Rules: []*Rules{mustParseRules(t, rules).Compile()}})
		if got := fmt.Sprint(z.Reachable(&broker.Client{}, []string{"a/#"})); got != want {
			t.Errorf("%q: got %s", rules, got)
		}
	}
}
