//go:build e2e

package compat

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// The kinds of data in this file are made by operators.

func fillAccounts(t *testing.T, n *node, v *version) check {
	const password = "of the operator"
	add := n.operate(v, "admin", "user", "add", "oscar", "--role", "operator")
	add.Stdin = strings.NewReader(password + "\n")
	run(t, add)
	key := strings.TrimSpace(run(t, n.operate(v, "admin", "key", "add", "script", "--days", "7",
		"--scope", "publish", "--scope", "clients:read")))
	rights := func(t *testing.T, n *node) (all []string) {
		t.Helper()
		user, err := request(n.admin, "", "POST", "/api/v1/login",
			object{"name": "oscar", "password": password})
		must(t, err)
		program, err := request(n.admin, "Bearer "+key, "GET", "/api/v1/me", nil)
		must(t, err)
		for _, who := range decode[struct {
			Name   string
			Scopes []string
		}](t, user+program) {
			if len(who.Scopes) == 0 {
				t.Errorf("%q has no scope", who.Name)
			}
			for _, scope := range who.Scopes {
				all = append(all, who.Name+" may "+scope)
			}
		}
		return all
	}
	had := rights(t, n)

	return func(t *testing.T, n *node, _ *version) {
		equal(t, "lost rights", missing("", had, rights(t, n)), nil)
	}
}

// expectItems checks that a list of the admin API has the items that it had. They may have more
// members now.
func expectItems(t *testing.T, got, had []object) {
	t.Helper()
	if !slices.EqualFunc(got, had, func(got, had object) bool {
		for name, value := range had {
			if !reflect.DeepEqual(got[name], value) {
				return false
			}
		}
		return true
	}) {
		t.Errorf("got %v\nwant %v", got, had)
	}
}

func fillBans(t *testing.T, n *node, v *version) check {
	run(t, n.operate(v, "ban", "noisy", "--for", "7d", "--why", "floods"))

	return func(t *testing.T, n *node, _ *version) {
		expectRefusal(t, n.addr, fresh("noisy"))
		expectItems(t, ask[list[object]](t, n, "GET", "/bans", nil).Items,
			[]object{{"why": "floods"}})
	}
}

// fillUndo deletes a retained message in a way that can be undone.
func fillUndo(t *testing.T, n *node, v *version) check {
	m := retained(decorated(message("undo/x", "again", 1)))
	send(t, connect(t, n.addr, visitor()), m)
	run(t, n.operate(v, "retained", "undo/#", "--delete", "--yes"))

	return func(t *testing.T, n *node, v *version) {
		equal(t, "before the undo", retainedBelow(t, n, "undo/#", 0), nil)
		deletions := ask[list[object]](t, n, "GET", "/retained/deletions", nil).Items
		if len(deletions) != 1 {
			t.Fatalf("got the deletions %v, want one", deletions)
		}
		run(t, n.operate(v, "retained", "--undo", fmt.Sprint(deletions[0]["id"])))
		equal(t, "after the undo", retainedBelow(t, n, "undo/#", 1), detailed([]*mqtt.Publish{&m}))
	}
}

// target is the web server of two flows. It rejects the results of "rejected" for good, and is
// unavailable for those of "waiting" until it is opened.
type target struct {
	mu   sync.Mutex
	open bool
	got  []string
}

func (s *target) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case r.URL.Path == "/rejected":
		w.WriteHeader(http.StatusBadRequest)
	case !s.open || err != nil:
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		s.got = append(s.got, r.Header.Get("Authorization")+" "+strings.TrimSpace(string(body)))
	}
}

// results opens the target, and returns what it has taken so far.
func (s *target) results() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = true
	return slices.Clone(s.got)
}

func prepareFlows(_ *testing.T, n *node, _ *version) fill {
	n.add("flow_allow_hosts", "flow_allow_hosts 127.0.0.1")
	return fillFlows
}

// fillFlows stores a connector with a secret, flows, results that wait, and dead letters.
func fillFlows(t *testing.T, n *node, _ *version) check {
	web := new(target)
	server := httptest.NewServer(web)
	t.Cleanup(server.Close)
	ask[any](t, n, "PUT", "/connectors/web",
		object{"type": "http", "url": server.URL, "token": "secret"})
	for _, name := range []string{"waiting", "rejected"} {
		ask[any](t, n, "PUT", "/flows/"+name, object{
			"sql":     fmt.Sprintf(`SELECT payload.n AS n, clientid FROM "flow/%s"`, name),
			"actions": []object{{"connector": "web", "path": "/" + name}},
		})
	}
	awaitFlows(t, n)
	measure := func(t *testing.T, n *node, flow string, values ...int) {
		c := connect(t, n.addr, fresh("sensor"))
		for _, value := range values {
			send(t, c, message("flow/"+flow, fmt.Sprintf(`{"n":%d}`, value), 1))
		}
		leave(c)
	}
	measure(t, n, "rejected", 0, 1, 2)
	letters := deadLetters(t, n, 3)
	measure(t, n, "waiting", 0, 1, 2) // a letter is listed before it is synced, and this syncs it

	return func(t *testing.T, n *node, _ *version) {
		web.results()
		expectItems(t, deadLetters(t, n, 3), letters)
		measure(t, n, "waiting", 3)
		var want []string
		for value := range 4 {
			want = append(want, fmt.Sprintf(`Bearer secret {"n":%d,"clientid":"sensor"}`, value))
		}
		// After many failures an action pauses for up to a minute.
		must(t, testenv.Poll(time.Minute+testenv.Patience, func() error {
			if got := web.results(); len(got) < len(want) {
				return fmt.Errorf("the target has only %q", got)
			}
			return nil
		}))
		equal(t, "results", web.results(), want)
	}
}

// awaitFlows waits until both flows are known, and their actions have started.
func awaitFlows(t *testing.T, n *node) {
	t.Helper()
	type flow struct{ Actions []struct{ State string } }
	testenv.Eventually(t, func() error {
		flows := ask[list[flow]](t, n, "GET", "/flows", nil).Items
		if len(flows) != 2 || slices.ContainsFunc(flows, func(f flow) bool {
			return len(f.Actions) != 1 || f.Actions[0].State != "running"
		}) {
			return fmt.Errorf("the flows are %+v", flows)
		}
		return nil
	})
}

// deadLetters waits for a number of dead letters, and returns all.
func deadLetters(t *testing.T, n *node, atLeast int) (letters []object) {
	t.Helper()
	testenv.Until(t, "dead letters", func() bool {
		letters = ask[list[object]](t, n, "GET", "/flows/rejected/dead-letters", nil).Items
		return len(letters) >= atLeast
	})
	return letters
}
