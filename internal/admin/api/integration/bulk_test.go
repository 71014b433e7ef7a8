package integration_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// job is what the API says about a job.
type job struct {
	ID, State, Undo      string
	Total, Done, Skipped int
	Failed               int
}

// finish waits until a job has ended.
func (d *desk) finish(j job) job {
	d.t.Helper()
	testenv.Until(d.t, "the end of job "+j.ID, func() bool {
		if j.State == "running" {
			d.do("GET", "/jobs/"+j.ID, nil, &j)
		}
		return j.State != "running"
	})
	return j
}

// countRetained returns how many retained messages a filter matches.
func (d *desk) countRetained(filter string) (n int) {
	d.t.Helper()
	for after := ""; ; {
		var page struct{ Items []struct{ Topic string } }
		d.do("GET", "/retained", nil, &page, "filter", filter, "after", after, "limit", "500")
		n += len(page.Items)
		if len(page.Items) < 500 {
			return n
		}
		after = page.Items[499].Topic
	}
}

func TestManyRetainedMessagesAreDeletedAndRestored(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	conn := d.connect("a")
	all := testenv.Size(2500, 8000)
	for i := range all {
		conn.Send(&mqtt.Publish{
			Topic: fmt.Appendf(nil, "home/%d/state", i), Payload: []byte("on"), Retain: true,
		})
	}
	conn.Publish("other", "", 1) // what was sent before it is handled
	if n := d.countRetained("home/#"); n != all {
		t.Fatalf("%d messages are retained", n)
	}
	selection := map[string]any{"filter": "home/#"}
	var p struct {
		Count    int
		Examples []string
		Token    string
	}
	d.do("POST", "/retained/preview", selection, &p)
	if p.Count != all || len(p.Examples) != 20 {
		t.Errorf("the preview is %+v", p)
	}
	var j job
	selection["token"], selection["per_second"] = p.Token, 100
	d.do("POST", "/retained/jobs", selection, &j)
	d.do("DELETE", "/retained/jobs/"+j.ID, nil, nil)
	j = d.finish(j)
	if j.State != "cancelled" || j.Done == all {
		t.Errorf("after a cancel the job is %+v", j)
	}
	selection = map[string]any{"filter": "home/#"}
	d.do("POST", "/retained/preview", selection, &p)
	selection["token"], selection["per_second"] = p.Token, 1_000_000
	d.do("POST", "/retained/jobs", selection, &j)
	j = d.finish(j)
	if j.Failed != 0 || d.countRetained("home/#") != 0 {
		t.Fatalf("the job is %+v", j)
	}
	d.do("POST", "/publish",
		map[string]any{"topic": "home/1/state", "text": "x", "retain": true}, nil)
	var deletions struct{ Items []struct{ ID string } }
	d.do("GET", "/retained/deletions", nil, &deletions)
	for _, deletion := range deletions.Items {
		d.do("POST", "/retained/deletions/"+deletion.ID+"/undo", nil, &j)
		j = d.finish(j)
		if j.Failed != 0 {
			t.Errorf("the undo is %+v", j)
		}
	}
	if n := d.countRetained("home/#"); n != all {
		t.Errorf("%d messages are restored", n)
	}
	var one struct{ Payload []byte }
	d.do("GET", "/retained/message", nil, &one, "topic", "home/1/state")
	if string(one.Payload) != "x" {
		t.Errorf("an undo has replaced a newer message with %q", one.Payload)
	}
}

func TestManyClientsAreDisconnected(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	for i := range 5 {
		d.connect(fmt.Sprint("a", i))
		d.connect(fmt.Sprint("b", i))
	}
	selection := map[string]any{"action": "remove", "q": "a"}
	var p struct {
		Count int
		Token string
	}
	d.do("POST", "/clients/preview", selection, &p)
	if p.Count != 5 {
		t.Errorf("the preview has %d clients", p.Count)
	}
	selection["token"] = p.Token
	var j job
	d.do("POST", "/clients/jobs", selection, &j)
	d.finish(j)
	var left page
	d.do("GET", "/clients", nil, &left)
	if left.Total != 5 || slices.Contains(left.ids(), "a1") {
		t.Errorf("left are %v", left.ids())
	}
	d.refused(d.operator, "GET", "/jobs/x", "unknown_job")
}

func TestWhoGetsAMessage(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	a, b := d.connect("a"), d.connect("b")
	a.Subscribe("home/+/light", 1)
	b.Subscribe("$share/g/home/#", 1)
	b.Subscribe("other", 1)
	var filters struct {
		Items []struct {
			Filter      string
			Subscribers int
			Shared      bool
		}
		Total int
	}
	d.do("GET", "/subscriptions", nil, &filters, "topic", "home/1/light")
	if len(filters.Items) != 2 || !filters.Items[0].Shared || filters.Items[1].Subscribers != 1 {
		t.Errorf("the topic matches %+v", filters.Items)
	}
	d.do("GET", "/subscriptions", nil, &filters, "q", "OTHER")
	if filters.Total != 1 {
		t.Errorf("found %+v", filters.Items)
	}
	var members struct {
		Items []struct{ Client, Filter string }
	}
	d.do("GET", "/subscriptions/clients", nil, &members, "filter", "$share/g/home/#")
	if len(members.Items) != 1 || members.Items[0].Client != "b" {
		t.Errorf("the members are %+v", members.Items)
	}
}

func TestTopicsAreATree(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	var page struct {
		Items []struct {
			Topic string
			Last  struct{ Payload []byte }
		}
	}
	d.do("GET", "/topics", nil, &page, "prefix", "home/") // from now on the tree is fed
	conn := d.connect("a")
	conn.Publish("home/a", "on", 1)
	for len(page.Items) == 0 { // until the tree has got it
		d.do("GET", "/topics", nil, &page, "prefix", "home/")
	}
	if i := page.Items[0]; i.Topic != "home/a" || string(i.Last.Payload) != "on" {
		t.Errorf("the tree is %+v", page.Items)
	}
	d.refused(d.operator, "GET", "/topics", "invalid", "prefix", "home")
	page.Items = nil
	d.do("GET", "/topics/find", nil, &page, "text", "ME/A")
	if len(page.Items) != 1 || page.Items[0].Topic != "home/a" {
		t.Errorf("found %+v", page.Items)
	}
}

func TestADeletionCanDoWithoutAnUndo(t *testing.T) {
	t.Parallel()
	d := start(t, nil)
	d.do("POST", "/publish", map[string]any{"topic": "a", "text": "x", "retain": true}, nil)
	selection := map[string]any{"filter": "a", "no_undo": true}
	var preview struct{ Token string }
	d.do("POST", "/retained/preview", selection, &preview)
	selection["token"] = preview.Token
	var j job
	d.do("POST", "/retained/jobs", selection, &j)
	j = d.finish(j)
	var deletions struct{ Items []struct{ ID string } }
	d.do("GET", "/retained/deletions", nil, &deletions)
	if d.countRetained("a") != 0 || len(deletions.Items) != 0 {
		t.Errorf("the job is %+v, and can be undone by %v", j, deletions.Items)
	}
}
