package pernode_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/peer"
)

// nodes has the nodes a, b and c, which are connected in memory.
type nodes struct {
	names []string
	lost  [3]atomic.Bool
	all   []*fanout.Nodes
}

// view is the network as one node sees it.
type view struct {
	*nodes
	here int
}

func (v view) Peers() []peer.Peer {
	all := make([]peer.Peer, len(v.names))
	for i, name := range v.names {
		all[i] = peer.Peer{
			ID: uint64(i + 1), Name: name, Here: i == v.here, Linked: !v.lost[i].Load(),
		}
	}
	return all
}

// Home puts each key on the node with that name.
func (v view) Home(key string) string { return key }

func (v view) Ask(_ context.Context, node uint64) (net.Conn, error) {
	here, there := net.Pipe()
	go v.all[node-1].Serve(there)
	return here, nil
}

// start makes the nodes. add adds the requests of each one.
func start(t *testing.T, add func(name string, m *fanout.Nodes)) *nodes {
	t.Helper()
	c := &nodes{names: []string{"a", "b", "c"}}
	for i, name := range c.names {
		api := admin.New(admin.Options{
			Accounts: accounts.New(nil, nil), Log: slog.New(slog.DiscardHandler),
		})
		m := fanout.New(api, view{c, i})
		add(name, m)
		c.all = append(c.all, m)
	}
	for _, m := range c.all {
		m.Start()
	}
	t.Cleanup(func() {
		for _, m := range c.all {
			m.Close()
		}
	})
	return c
}

type request = *fanout.Request[string, string]

// asking starts nodes with one request, and returns that of a.
func asking(
	t *testing.T, answer func(ctx context.Context, name, in string) (string, error),
) (*nodes, request) {
	t.Helper()
	var first request
	c := start(t, func(name string, m *fanout.Nodes) {
		q := fanout.Add(m, "test", func(ctx context.Context, in string) (string, error) {
			return answer(ctx, name, in)
		})
		if first == nil {
			first = q
		}
	})
	return c, first
}

func TestAllMachinesAnswerTheOperator(t *testing.T) {
	t.Parallel()
	c, q := asking(t, func(ctx context.Context, name, in string) (string, error) {
		who := admin.CallerOf(ctx)
		if !who.May(accounts.ReadClients) || who.May(accounts.ReadPayloads) {
			t.Errorf("%s knows other scopes: %v", name, who.Scopes)
		}
		return name + " " + in + " " + who.Name, nil
	})
	ctx := admin.WithCaller(t.Context(), &admin.Caller{
		Name: "änn", Scopes: []accounts.Scope{accounts.ReadClients},
	})
	found, err := q.Send(ctx, "hears", "")
	if err != nil || len(found.All) != 3 || len(found.Missing) > 0 {
		t.Fatalf("got %+v, %v", found, err)
	}
	for i, a := range found.All {
		if a.Node != c.names[i] || a.Value != a.Node+" hears änn" {
			t.Errorf("got %+v", a)
		}
	}
	if found, err := q.Send(ctx, "", "b"); err != nil || len(found.All) != 1 || found.All[0].Node != "b" {
		t.Errorf("only b was sending, and the answers are %+v, %v", found, err)
	}
	if _, err := q.Send(ctx, "", "d"); !hasCode(err, "unknown_node") {
		t.Errorf("there is no node d, but the error is %v", err)
	}
}

func hasCode(err error, code string) bool {
	p, ok := errors.AsType[*admin.Problem](err)
	return ok && p.Code == code
}

// The node b is known to be lost, and c answers nothing.
func TestWhoDoesNotAnswerIsNamedInTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, q := asking(t, func(ctx context.Context, name, _ string) (string, error) {
			if name == "c" {
				<-ctx.Done()
			}
			return name, nil
		})
		c.lost[1].Store(true)
		began := time.Now()
		found, err := q.Send(t.Context(), "", "")
		if err != nil || !slices.Equal(found.Missing, []string{"b", "c"}) || len(found.All) != 1 {
			t.Errorf("got %+v, %v", found, err)
		}
		if took := time.Since(began); took > fanout.Timeout {
			t.Errorf("it took %v", took)
		}
	})
}

func TestTheMachineThatHasSomethingIsFound(t *testing.T) {
	t.Parallel()
	c, q := asking(t, func(_ context.Context, name, in string) (string, error) {
		switch in {
		case name:
			return "found", nil
		case "refused":
			if name == "c" {
				return "", admin.NewProblem(409, "other", "no")
			}
		}
		return "", admin.NotFound("none", "nothing is there")
	})
	for _, name := range c.names {
		out, node, err := q.Find(t.Context(), name, "none")
		if out != "found" || node != name || err != nil {
			t.Errorf("%s: got %q from %q, %v", name, out, node, err)
		}
	}
	if _, _, err := q.Find(t.Context(), "refused", "none"); !hasCode(err, "other") {
		t.Errorf("the node that has it refuses, but the error is %v", err)
	}
	if _, _, err := q.Find(t.Context(), "d", "none"); !hasCode(err, "none") {
		t.Errorf("nobody has it, but the error is %v", err)
	}
	c.lost[2].Store(true)
	if _, _, err := q.Find(t.Context(), "d", "none"); !hasCode(err, "node_missing") {
		t.Errorf("a lost node may have it, but the error is %v", err)
	}
}

// The node b answers nothing, but c has what is asked for.
func TestNobodyWaitsForAMachineThatIsNotConcerned(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		_, q := asking(t, func(ctx context.Context, name, _ string) (string, error) {
			switch name {
			case "b":
				<-ctx.Done()
			case "c":
				return "found", nil
			}
			return "", admin.NotFound("none", "nothing is there")
		})
		began := time.Now()
		out, node, err := q.Find(t.Context(), "", "none")
		if out != "found" || node != "c" || err != nil {
			t.Errorf("got %q from %q, %v", out, node, err)
		}
		if took := time.Since(began); took > 0 {
			t.Errorf("it took %v", took)
		}
	})
}

func TestAFeedTellsWhatAllMachinesTell(t *testing.T) {
	t.Parallel()
	var feed *fanout.Feed[int, int]
	start(t, func(name string, m *fanout.Nodes) {
		count := func(ctx context.Context, n int, emit func(int) error) error {
			for i := range n {
				if err := emit(i); err != nil {
					return err
				}
			}
			if name == "b" {
				<-ctx.Done() // it has more to produce some time
			}
			return nil
		}
		f := fanout.AddFeed(m, "count", count)
		if feed == nil {
			feed = f
		}
	})
	consumed, enough := map[string]int{}, errors.New("enough")
	err := feed.All(t.Context(), func(string) int { return 3 }, func(node string, _ int) error {
		consumed[node]++
		if consumed["a"]+consumed["b"]+consumed["c"] == 9 {
			return enough
		}
		return nil
	})
	if !errors.Is(err, enough) || consumed["a"] != 3 || consumed["b"] != 3 || consumed["c"] != 3 {
		t.Errorf("consumed %v, %v", consumed, err)
	}
	last := 0
	err = feed.From(t.Context(), "c", 5, func(n int) error { last = n; return nil })
	if err != nil || last != 4 {
		t.Errorf("c has told up to %d, %v", last, err)
	}
}

func TestWithoutAClusterAQuestionIsACall(t *testing.T) {
	t.Parallel()
	m := fanout.New(nil, nil)
	type private struct{ text string } // JSON would lose it
	q := fanout.Add(m, "test",
		func(_ context.Context, in private) (private, error) { return in, nil })
	found, err := q.Send(t.Context(), private{"x"}, "")
	want := fanout.Answer[private]{Value: private{"x"}}
	if err != nil || len(found.All) != 1 || found.All[0] != want {
		t.Errorf("got %+v, %v", found, err)
	}
	out, node, err := q.Find(t.Context(), private{"y"}, "none")
	if out.text != "y" || node != "" || err != nil {
		t.Errorf("got %+v from %q, %v", out, node, err)
	}
}

func TestAnInternalRequestReachesTheOwnerWithoutItsOperator(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var requests []request
		c := start(t, func(name string, m *fanout.Nodes) {
			requests = append(requests, fanout.AddInternal(m, "who",
				func(ctx context.Context, _ string) (string, error) {
					return name + admin.CallerOf(ctx).Name, nil
				}))
		})
		ctx := admin.WithCaller(t.Context(), &admin.Caller{Name: "olga"})
		for _, owner := range []string{"a", "b"} {
			if got, err := requests[0].SendToOwner(ctx, owner, ""); got != owner || err != nil {
				t.Errorf("%s: got %q, %v", owner, got, err)
			}
		}
		c.lost[2].Store(true)
		for _, owner := range []string{"c", ""} {
			if _, err := requests[0].SendToOwner(ctx, owner, ""); !errors.Is(err,
				fanout.ErrNoOwner) {
				t.Errorf("%q: got %v", owner, err)
			}
		}
	})
}
