package learn

import (
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/topic"
)

func noMountPoint(string) string { return "" }

func anonymous(id string) *broker.Client {
	address := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}
	return &broker.Client{ID: id, Listener: ":1883", RemoteAddr: address}
}

func user(name, id string) *broker.Client {
	c := anonymous(id)
	c.Username, c.HasUsername, c.LoggedIn = name, true, true
	return c
}

func publish(c *broker.Client, name string) broker.Access {
	return broker.Access{Client: c, Action: broker.ActionPublish, Topic: []byte(name)}
}

func subscribe(c *broker.Client, filter string) broker.Access {
	return broker.Access{Client: c, Action: broker.ActionSubscribe, Topic: []byte(filter)}
}

func recordOf(requests ...broker.Access) Record {
	r := newRecorder(limits{brokerLimits.cost, 64}, noMountPoint)
	for i := range requests {
		r.record(&requests[i])
	}
	return r.export("")
}

func parse(t testing.TB, text string) *acl.Rules {
	t.Helper()
	file, err := acl.ParseRules("rules", []byte(text))
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return file.Compile()
}

// statements returns the lines of a suggestion without their comments.
func statements(text string) (all []string) {
	for line := range strings.Lines(text) {
		statement, _, _ := strings.Cut(line, "  # ")
		if line[0] != '#' {
			all = append(all, strings.TrimSpace(statement))
		}
	}
	return all
}

func TestSuggestions(t *testing.T) {
	t.Parallel()
	many := func(n int, request func(i int) broker.Access) (all []broker.Access) {
		for i := range n {
			all = append(all, request(i))
		}
		return all
	}
	retained := publish(user("ann", "a"), "home/state")
	retained.Retain = true
	for name, c := range map[string]struct {
		requests []broker.Access
		want     string
	}{
		"equal users are a group": {
			many(2, func(i int) broker.Access {
				return publish(user(fmt.Sprint("u", i), "x"), fmt.Sprint("u", i, "/temp"))
			}),
			"group learned-1 user=u0,u1|allow write group=learned-1 topic=%u/temp retain=no",
		},
		"a shared login has no placeholder in the first level": {
			[]broker.Access{publish(user("mqtt", "a"), "a/x"), publish(user("mqtt", "b"), "b/x")},
			"allow write user=mqtt topic=a/x,b/x retain=no",
		},
		"only a pattern of several ids has a placeholder": {
			[]broker.Access{
				publish(user("mqtt", "a"), "home/a"), publish(user("mqtt", "b"), "home/b"),
				publish(user("mqtt", "b"), "log/b"), publish(user("u7", "lamp"), "home/lamp/u7"),
			},
			"allow write user=mqtt topic=home/%c,log/b retain=no|" +
				"allow write user=u7 topic=home/lamp/%u retain=no",
		},
		"a few users with an id each cannot choose another one": {
			[]broker.Access{publish(user("u1", "a"), "home/a"), publish(user("u2", "b"), "home/b")},
			"allow write user=u1 topic=home/a retain=no|allow write user=u2 topic=home/b retain=no",
		},
		"a generated id stands for several": {
			[]broker.Access{publish(user("ui", "mqttjs_3fa85f64"), "re/mqttjs_3fa85f64")},
			"allow write user=ui topic=re/%c retain=no",
		},
		"more than 20 siblings": {
			many(21, func(i int) broker.Access {
				return publish(user("hub", "h"), fmt.Sprint("dev/", i, "/set"))
			}),
			"allow write user=hub topic=dev/+/set retain=no",
		},
		"what is covered is left out": {
			[]broker.Access{
				subscribe(user("ann", "a"), "home/#"), subscribe(user("ann", "a"), "home/x"),
				retained, publish(user("ann", "a"), "home/state"),
			},
			"allow write user=ann topic=home/state|allow read user=ann topic=home/#",
		},
		"generated ids": {
			[]broker.Access{
				publish(anonymous("mqttjs_3fa85f64"), "a"),
				publish(anonymous("mqttjs_00000001"), "a"),
				publish(anonymous("paho-kitchen-2"), "b"),
			},
			"allow write anonymous=yes client=paho-kitchen-2 topic=b retain=no|" +
				"allow write anonymous=yes client=mqttjs_* topic=a retain=no",
		},
		"names stay text": {
			[]broker.Access{publish(user("*,\"x\"\nallow", "c"), "50%u/a b")},
			`allow write user="*,\"x\"\x0aallow" topic="50%%u/a b" retain=no`,
		},
	} {
		got := statements(recordOf(c.requests...).Suggest(SuggestOptions{}).Text)
		if want := "default deny|" + c.want; strings.Join(got, "|") != want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, strings.Join(got, "|"), want)
		}
	}
}

func TestTheFirstLevelBehindAMountPointIsNotWidened(t *testing.T) {
	t.Parallel()
	r := newRecorder(tenantLimits, func(string) string { return "site/" })
	for i := range 30 {
		r.record(new(publish(user("hub", "h"), fmt.Sprint("site/", i))))
	}
	if text := r.export("").Suggest(SuggestOptions{}).Text; strings.Contains(text, "+") ||
		!strings.Contains(text, "site/29") {
		t.Error(text)
	}
}

// awkwardWords are names and levels that mean something in a rules file or in a filter.
var awkwardWords = []string{
	"a", "b", "dev", "", " ", "a b", `"`, `\`, `\x0a`, "%", "%u", "%c", "%%", "%{x}", "*", "a*", ",",
	"a,b", "+", "#", "#x", "a/b", "\n", "x\nallow write topic=#", "\r", "\t", "\x7f", "$SYS", "$x",
	"=", "user=*", "é", "\u2028", "\u0085", "\ufeff", "mqttjs_0123abcd", "mqttjs_", "learned-1",
}

// randomRequests returns requests whose names and levels are the given words.
func randomRequests(random *rand.Rand, words []string, n int) (all []broker.Access) {
	word := func() string { return words[random.IntN(len(words))] }
	clients := make([]*broker.Client, 1+random.IntN(8))
	for i := range clients {
		clients[i] = anonymous(word())
		if random.IntN(3) > 0 {
			clients[i] = user(word(), word())
		}
		if i > 0 && random.IntN(3) == 0 {
			clients[i] = user(clients[0].Username, word())
		}
		if random.IntN(5) == 0 {
			clients[i].Tenant = &broker.Tenant{Name: []string{"acme", "bolt"}[random.IntN(2)]}
		}
	}
	for range n {
		c := clients[random.IntN(len(clients))]
		levels := make([]string, 1+random.IntN(4))
		for i := range levels {
			choices := []string{word(), words[0], c.ID, c.Username}
			if i > 0 {
				choices = append(choices, fmt.Sprint(random.IntN(n)))
			}
			levels[i] = choices[random.IntN(len(choices))]
		}
		name := strings.Join(levels, "/")
		q := publish(c, broker.TenantPrefix(c.TenantName())+name)
		q.Action = []broker.Action{
			broker.ActionPublish, broker.ActionWill, broker.ActionSubscribe,
		}[random.IntN(3)]
		q.Retain = q.Action != broker.ActionSubscribe && random.IntN(3) == 0
		if isValid(q.Action, name) && isRecordable(name+c.ID+c.Username) &&
			!strings.HasPrefix(name, broker.TenantRoot) {
			all = append(all, q)
		}
	}
	return all
}

// checkSuggestion checks that the suggestion allows each request, and gives nobody a first level
// that they have not used.
func checkSuggestion(t *testing.T, requests []broker.Access, words []string) {
	t.Helper()
	record := recordOf(requests...)
	text := record.Suggest(SuggestOptions{HasTenants: true}).Text
	rules := parse(t, text)
	judge := acl.New(acl.Options{Rules: []*acl.Rules{rules}, Tenants: true})
	used := map[Identity][]string{}
	for _, q := range requests {
		if record.Missed == 0 && !judge.Authorize(q) {
			t.Fatalf("%q %q may not %v %q:\n%s",
				q.Client.Username, q.Client.ID, q.Action, q.Topic, text)
		}
		first, _, _ := strings.Cut(string(ownTopic(&q)), "/")
		who := identityOf(q.Client)
		used[who] = append(used[who], first)
	}
	if impact := record.Impact(&Policy{Rules: judge.InForce()}, nil); impact.Requests > 0 {
		t.Fatalf("the preview finds %+v:\n%s", impact.Denials, text)
	}
	for _, rule := range rules.AllowRules() {
		if strings.HasPrefix(rule.Text, "allow write") && writesAll(rule) {
			t.Fatalf("a line publishes to #:\n%s", text)
		}
	}
	for i, q := range requests[:min(len(requests), 40)] {
		for j, w := range words {
			other := words[(i+j)%len(words)]
			_, rest, deep := strings.Cut(string(ownTopic(&q)), "/")
			name := w
			if deep {
				name += "/" + rest
			}
			sameUser := user(q.Client.Username, w)
			sameUser.Tenant = q.Client.Tenant
			probing := []*broker.Client{q.Client, sameUser, user(other, w), anonymous(other)}
			for _, c := range probing {
				levels := used[identityOf(c)]
				// All anonymous clients with the prefix of a generated id are one identity.
				if !c.HasUsername && strings.HasPrefix(c.ID, "mqttjs_") {
					generated := identityOf(c)
					generated.Name, generated.Prefix = "mqttjs_", true
					levels = slices.Concat(levels, used[generated])
				}
				checkProbe(t, rules.For(c), levels, name, text)
			}
		}
	}
}

// writesAll reports whether a rule has a filter that ends with the wildcard #.
func writesAll(rule *acl.Rule) bool {
	return strings.Contains(fmt.Sprintf("%+v", rule.Topics), "rest:true")
}

// checkProbe fails if a client may use a topic whose first level it has not used.
func checkProbe(t *testing.T, d *acl.Decider, usedLevels []string, name, text string) {
	t.Helper()
	first, _, _ := strings.Cut(name, "/")
	if topic.ValidName(name) != nil || slices.Contains(usedLevels, first) {
		return
	}
	actions := []broker.Action{broker.ActionPublish}
	if !slices.Contains(usedLevels, "+") && !slices.Contains(usedLevels, "#") {
		actions = append(actions, broker.ActionSubscribe, broker.ActionReceive)
	}
	for _, action := range actions {
		c := d.Client()
		q := broker.Access{Client: c, Action: action, Topic: []byte(name)}
		if allow, _ := d.Decide(&q); allow {
			t.Fatalf("%q %q may %v %q:\n%s", c.Username, c.ID, action, name, text)
		}
	}
}

func TestASuggestionAllowsWhatWasRecordedAndNoOtherFirstLevel(t *testing.T) {
	t.Parallel()
	random := testenv.Random(t)
	for round := range testenv.Size(100, 300) {
		n := 1 + random.IntN(150)
		if round%25 == 0 {
			n = 8000 // The recorder folds.
		}
		checkSuggestion(t, randomRequests(random, awkwardWords, n), awkwardWords)
	}
}

func FuzzSuggestion(f *testing.F) {
	f.Add(uint64(1), "a b", `"`, "%u")
	f.Add(uint64(2), "*", "x\ndefault allow", "+")
	f.Add(uint64(3), "a,b", "#", `\x0a`)
	f.Fuzz(func(t *testing.T, seed uint64, a, b, c string) {
		if len(a+b+c) > 200 {
			return
		}
		words := []string{a, b, c, a + b, "dev"}
		checkSuggestion(t, randomRequests(rand.New(rand.NewPCG(seed, 0)), words, 60), words)
	})
}

func TestALoginInheritsTheRequestsOfItsClientID(t *testing.T) {
	t.Parallel()
	r := newRecorder(tenantLimits, noMountPoint)
	for i, id := range []string{"door", "lamp"} {
		r.connected(anonymous(id), int64(i))
		r.record(new(publish(anonymous(id), "home/"+id)))
	}
	r.connected(user("front", "door"), 5)
	record := r.export("")
	if left := record.MissingLogins(); len(left) != 1 || left[0].Name != "lamp" {
		t.Errorf("without a login: %+v", left)
	}
	s := record.Suggest(SuggestOptions{RefuseAnonymous: true, KnownUsers: []string{"front", "old"}})
	want := []string{
		"default deny", "deny connect anonymous=yes",
		"allow write user=front topic=home/door retain=no",
	}
	if !slices.Equal(statements(s.Text), want) || !strings.Contains(s.Text, "refused: lamp.") ||
		!slices.Equal(s.NeverConnected, []string{"old"}) {
		t.Errorf("%+v", s)
	}
	impact := record.Impact(&Policy{Rules: acl.Options{Rules: []*acl.Rules{parse(t, s.Text)}}}, nil)
	if impact.String() != "2 requests of 1 client" || impact.Denials[0].Client != "lamp" {
		t.Errorf("%+v", impact)
	}
}

func TestOnlyTheSoleUserOfAnIDInheritsAndTheTopicsAreMarked(t *testing.T) {
	t.Parallel()
	r := newRecorder(tenantLimits, noMountPoint)
	r.connected(anonymous("tv"), 1)
	r.record(new(publish(anonymous("tv"), "alarm/off")))
	r.record(new(publish(anonymous("tv"), "volume")))
	r.connected(user("alice", "tv"), 2)
	r.record(new(publish(user("alice", "tv"), "volume")))
	text := r.export("").Suggest(SuggestOptions{Inherit: true}).Text
	if !strings.HasSuffix(text, "; inherited from an anonymous client: alarm/off\n") {
		t.Error(text)
	}
	r.connected(user("bob", "tv"), 3)
	record := r.export("")
	text = record.Suggest(SuggestOptions{RefuseAnonymous: true}).Text
	if strings.Contains(text, "alarm") || len(record.MissingLogins()) != 1 {
		t.Errorf("%+v\n%s", record.MissingLogins(), text)
	}
}

func TestUnusedLines(t *testing.T) {
	t.Parallel()
	rules := parse(t, `allow write user=ann topic=a/#
allow write topic=a/b
allow subscribe topic=#
allow receive topic=news/x
allow receive topic=other/#
allow write user=bob topic=b
deny write topic=secret
`)
	record := recordOf(publish(user("ann", "1"), "a/b"), subscribe(user("bob", "2"), "news/+"))
	var lines []int
	for _, r := range record.Unused(acl.Options{Rules: []*acl.Rules{rules}}, nil) {
		lines = append(lines, r.Line)
	}
	if want := []int{2, 5, 6}; !slices.Equal(lines, want) {
		t.Errorf("got lines %v, want %v", lines, want)
	}
}

func TestTheClientsOfAnHTTPListenerInheritNothing(t *testing.T) {
	t.Parallel()
	r := newRecorder(tenantLimits, noMountPoint)
	r.connected(anonymous("http-api"), 1)
	r.record(new(publish(anonymous("http-api"), "garage/open")))
	r.connected(user("guest", "http-api"), 2)
	text := r.export("").Suggest(SuggestOptions{RefuseAnonymous: true}).Text
	if strings.Contains(text, "garage") {
		t.Error(text)
	}
}
