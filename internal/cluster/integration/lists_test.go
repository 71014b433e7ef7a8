//go:build e2e

package integration_test

import (
	"bufio"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/observe/timeline"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

type clientPage struct {
	Items   []api.Client
	Next    string
	Total   int
	Missing []string
	TookMs  float64 `json:"took_ms"`
}

func (m *machine) page(query ...string) (p clientPage) {
	m.t.Helper()
	q := url.Values{}
	for i := 0; i < len(query); i += 2 {
		q.Set(query[i], query[i+1])
	}
	m.do("GET", "/clients?"+q.Encode(), nil, &p)
	return p
}

// The list is read in pages. Between two of them a node goes, and its sessions move to others.
func TestAListOverAllMachinesIsCompleteWhileOneGoes(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	const clients = 30
	for i := range clients {
		m := []*machine{a, b, c}[i%3]
		conn, _ := m.connect(fmt.Sprintf("s-%02d", i))
		_ = conn.Close()
	}
	first := a.page("limit", "10")
	if first.Total != clients || len(first.Items) != 10 || len(first.Missing) > 0 {
		t.Fatalf("the first page has %d of %d, without %v", len(first.Items), first.Total,
			first.Missing)
	}
	last := a.page("limit", "10", "offset", "20")
	if len(last.Items) != 10 || last.Items[9].ID != "s-29" || last.Next != "" {
		t.Errorf("the page at row 20 is %+v", last)
	}
	gone := b.name()
	testenv.Until(t, "sessions at "+gone, func() bool {
		only := a.page("node", gone)
		return only.Total > 0 && only.Total < clients && only.Items[0].Node == gone
	})
	var stopping sync.WaitGroup
	stopping.Go(b.stop)
	testenv.Until(t, "all sessions without "+gone, func() bool {
		p := a.page()
		if p.Total < clients && p.TookMs < float64(fanout.Timeout.Milliseconds()) {
			t.Errorf("the list has %d sessions, and has not waited for the others", p.Total)
		}
		return p.Total == clients && len(p.Missing) > 0
	})
	stopping.Wait()
	var problems struct{ Items []api.Finding }
	a.do("GET", "/problems", nil, &problems)
	if len(problems.Items) == 0 || problems.Items[0].Text != gone+" is not responding" {
		t.Errorf("%s is gone, and the problems are %+v", gone, problems.Items)
	}
	testenv.Until(t, "the history has the loss of "+gone, func() bool {
		var history struct{ Items []incident.Incident }
		a.do("GET", "/problems", nil, nil)
		// In the history of all nodes, the loss belongs to the one that has noticed it first.
		a.do("GET", "/problems/history?node="+url.QueryEscape(a.name()), nil, &history)
		return slices.ContainsFunc(history.Items,
			func(i incident.Incident) bool { return i.Name == gone && i.Node == a.name() })
	})
	ids := idsOf(first.Items)
	for next := first.Next; next != ""; {
		p := a.page("limit", "10", "cursor", next)
		if !slices.Equal(p.Missing, []string{gone}) {
			t.Errorf("the answer says that %v are missing, want %s", p.Missing, gone)
		}
		ids, next = append(ids, idsOf(p.Items)...), p.Next
	}
	if len(ids) != clients || !slices.IsSorted(ids) || len(slices.Compact(ids)) != clients {
		t.Errorf("the pages have %v", ids)
	}
	a.stop()
	c.stop()
}

func idsOf(all []api.Client) (ids []string) {
	for i := range all {
		ids = append(ids, all[i].ID)
	}
	return ids
}

func TestManyClientsOfAllMachinesAreDisconnected(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	var conns []*servertest.Client
	for i := range 6 {
		conns = append(conns, []*machine{a, b, c}[i%3].guest(fmt.Sprintf("v-%d", i)))
	}
	selection := map[string]any{"action": "disconnect", "q": "v-"}
	var p api.Preview
	b.do("POST", "/clients/preview", selection, &p)
	if p.Count != 6 || len(p.Examples) != 6 {
		t.Errorf("the preview shows %d clients, %v", p.Count, p.Examples)
	}
	selection["token"] = p.Token
	var j api.Job
	b.do("POST", "/clients/jobs", selection, &j)
	testenv.Until(t, "the job", func() bool {
		c.do("GET", "/jobs/"+j.ID, nil, &j)
		return j.State != "running"
	})
	if j.Done != 6 || j.Failed > 0 || j.State != "done" {
		t.Errorf("the job is %+v", j)
	}
	for _, conn := range conns {
		if p := conn.Receive(); p.Type() != mqtt.DISCONNECT {
			t.Errorf("a client gets %v", p)
		}
	}
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}

// Each node publishes its own numbers for its clients, and the sums beside them.
func TestSysHasTheNumbersOfTheMachineAndTheirSums(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	for i, m := range []*machine{a, b, b} {
		m.guest(fmt.Sprint("v", i))
	}
	conn := c.guest("watcher")
	some := []mqtt.Subscription{
		{Filter: "$SYS/broker/clients/connected"},
		{Filter: "$SYS/broker/cluster/clients/connected"},
		{Filter: "$SYS/broker/cluster/machines/connected"},
	}
	conn.Send(&mqtt.Subscribe{PacketID: 1, Subscriptions: some})
	seen := map[string]string{}
	testenv.Eventually(t, func() error {
		if p, ok := conn.Receive().(*mqtt.Publish); ok {
			name := strings.TrimPrefix(string(p.Topic), "$SYS/broker/")
			seen[name] = string(p.Payload)
			if name == "clients/connected" && seen[name] > "1" {
				t.Errorf("%s clients are connected here", seen[name])
			}
		}
		if seen["cluster/clients/connected"] != "4" || seen["cluster/machines/connected"] != "3" {
			return fmt.Errorf("$SYS has %v", seen)
		}
		return nil
	})
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}

func TestOperatorsSeeTopicsAndSubscriptionsOfAllMachines(t *testing.T) {
	t.Parallel()
	a, b, c := three(t)
	a.do("GET", "/topics", nil, nil) // messages count from the first question on
	var conns []*servertest.Client
	for i, m := range []*machine{b, c} {
		conn := m.guest(fmt.Sprint("p", i))
		conn.Send(&mqtt.Subscribe{
			PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "y"}},
		})
		conn.Receive()
		conn.Send(&mqtt.Publish{Topic: []byte("x/1")})
		conns = append(conns, conn)
	}
	var filters struct{ Items []api.SubscribedFilter }
	a.do("GET", "/subscriptions", nil, &filters)
	if len(filters.Items) != 1 || filters.Items[0].Subscribers != 2 {
		t.Errorf("the filters are %+v", filters.Items)
	}
	var who struct{ Items []api.Subscriber }
	a.do("GET", "/subscriptions/clients?filter=y", nil, &who)
	if len(who.Items) != 2 || who.Items[0].Node == who.Items[1].Node {
		t.Errorf("the subscribers are %+v", who.Items)
	}
	testenv.Until(t, "two messages to x/1", func() bool {
		var levels api.TopicLevels
		a.do("GET", "/topics?prefix=x/", nil, &levels)
		return len(levels.Items) == 1 && levels.Items[0].Messages == 2
	})
	seen := map[string]bool{}
	for next := "start"; next != ""; {
		var page struct {
			Items []timeline.Event
			Next  string
		}
		a.do("GET", "/timeline?event=connected&limit=1&cursor="+strings.TrimPrefix(next, "start"),
			nil, &page)
		for _, e := range page.Items {
			if seen[e.Client] {
				t.Errorf("%s is on two pages", e.Client)
			}
			seen[e.Client] = true
		}
		next = page.Next
	}
	if !seen["p0"] || !seen["p1"] {
		t.Errorf("the timeline has only %v", seen)
	}
	a.tapped(conns)
	for _, m := range []*machine{a, b, c} {
		m.stop()
	}
}

// tapped lets all clients publish until somebody who watches the topics of this node has seen a
// message of each.
func (m *machine) tapped(conns []*servertest.Client) {
	m.t.Helper()
	topic := url.Values{"topic": {"tap:z/+"}}
	stream, err := m.admin.Open(m.t.Context(), "GET", "/events", topic, nil)
	if err != nil {
		m.t.Fatal(err)
	}
	defer stream.Close()
	lines := make(chan string)
	go func() {
		defer close(lines)
		for s := bufio.NewScanner(stream); s.Scan(); {
			select {
			case lines <- s.Text():
			case <-m.t.Context().Done():
				return
			}
		}
	}()
	again, late := time.NewTicker(50*time.Millisecond), time.After(testenv.Patience)
	defer again.Stop()
	for seen := map[int]bool{}; len(seen) < len(conns); {
		select {
		case <-late:
			m.t.Fatalf("the tap shows only the clients %v", seen)
		case <-again.C:
			for i, conn := range conns {
				conn.Send(&mqtt.Publish{Topic: fmt.Append(nil, "z/", i)})
			}
		case line, open := <-lines:
			if !open {
				m.t.Fatal("the stream has ended")
			}
			for i := range conns {
				if strings.Contains(line, fmt.Sprintf(`"z/%d"`, i)) {
					seen[i] = true
				}
			}
		}
	}
}
