package topictree_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/admin/topictree"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// begin starts a broker and a tree of its topics. end stops both.
func begin(t testing.TB) (b *broker.Broker, tree *topictree.Tree, end func()) {
	t.Helper()
	b, err := broker.New(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	tree = topictree.New(b)
	return b, tree, func() {
		tree.Close()
		if err := b.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	}
}

func publish(t testing.TB, b *broker.Broker, retain bool, topics ...string) {
	t.Helper()
	for _, name := range topics {
		m := &store.Message{Topic: name, Payload: []byte("at " + name), Retain: retain}
		if err := b.Publish(m); err != nil {
			t.Fatal(err)
		}
	}
}

// ask returns a page, and what it shows as text.
func ask(t *testing.T, tree *topictree.Tree, q topictree.Query) (p topictree.Page, all []string) {
	t.Helper()
	p, err := tree.Children(q)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range p.Topics {
		last := "nothing"
		if row.Last != nil {
			last = string(row.Last.Payload)
		}
		all = append(all, fmt.Sprint(row.Topic, " ", row.Topics, " ", row.Messages, " ", last))
	}
	return p, all
}

func TestTheTreeShowsWhatIsPublishedAndRetained(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, tree, end := begin(t)
		defer end()
		publish(t, b, true, "a/kept", "b", "c/d/e", "$SYS/x")
		publish(t, b, false, "a/before") // nobody looks
		first, got := ask(t, tree, topictree.Query{Limit: 10})
		want := []string{"$SYS 1 0 nothing", "a 1 0 nothing", "b 1 0 at b", "c 1 0 nothing"}
		if !slices.Equal(got, want) {
			t.Errorf("at first: %q, want %q", got, want)
		}
		publish(t, b, false, "a/x", "a/x", "a/x/y", "a", "/z", "a-b")
		time.Sleep(time.Second)
		synctest.Wait()
		for _, c := range []struct {
			q    topictree.Query
			want []string
		}{
			{topictree.Query{Limit: 10}, []string{
				" 1 1 nothing", "$SYS 1 0 nothing", "a 3 4 at a", "a-b 1 1 at a-b", "b 1 0 at b",
				"c 1 0 nothing",
			}},
			{
				topictree.Query{Prefix: "a/", Limit: 10},
				[]string{"a/kept 1 0 at a/kept", "a/x 2 3 at a/x"},
			},
			{topictree.Query{Prefix: "/", Limit: 10}, []string{"/z 1 1 at /z"}},
			{topictree.Query{Prefix: "x/", Limit: 10}, nil},
			{
				topictree.Query{Limit: 10, Since: first.Seq},
				[]string{" 1 1 nothing", "a 3 4 at a", "a-b 1 1 at a-b"},
			},
		} {
			if _, got := ask(t, tree, c.q); !slices.Equal(got, c.want) {
				t.Errorf("%+v: %q, want %q", c.q, got, c.want)
			}
			var pages []string
			for q := c.q; ; {
				q.Limit = 1
				p, some := ask(t, tree, q)
				pages = append(pages, some...)
				if !p.More {
					break
				}
				q.After = p.Topics[0].Topic + "/"
			}
			if !slices.Equal(pages, c.want) {
				t.Errorf("%+v in pages: %q", c.q, pages)
			}
		}
		if p, _ := ask(t, tree, topictree.Query{Limit: 10}); p.Topics[2].Retained ||
			!p.Topics[4].Retained {
			t.Errorf("a or b is wrong: %+v", p)
		}
		row, err := tree.Topic("a/x")
		if err != nil || row.Retained || row.Messages != 3 || row.Last == nil ||
			row.Last.Size != len("at a/x") {
			t.Errorf("the topic is %+v, %v", row, err)
		}
		if row, err := tree.Topic("b"); err != nil || row.Last == nil || !row.Retained {
			t.Errorf("the retained topic is %+v, %v", row, err)
		}
		time.Sleep(time.Minute)
		if p, _ := ask(t, tree, topictree.Query{Since: first.Seq}); !p.Begun.After(first.Begun) {
			t.Error("the tree went on while nobody looked")
		}
	})
}

func TestRatesFollowTheMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, tree, end := begin(t)
		defer end()
		rate := func() float64 {
			p, err := tree.Children(topictree.Query{Limit: 1})
			if err != nil {
				t.Fatal(err)
			}
			if len(p.Topics) == 0 {
				return 0
			}
			return p.Topics[0].Rate
		}
		rate()
		for i := range 600 {
			publish(t, b, false, "a/1", "a/2", "a/3")
			time.Sleep(time.Second / 20)
			if got := rate(); i > 20 && math.Abs(got-60) > 8 {
				t.Fatalf("after %d steps the rate is %v, want 60", i, got)
			}
		}
		time.Sleep(20 * time.Second)
		if got := rate(); got > 2 {
			t.Errorf("20 s after the end the rate is %v", got)
		}
	})
}

func TestTheTreeIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, tree, end := begin(t)
		defer end()
		ask(t, tree, topictree.Query{})
		payload := []byte(strings.Repeat("x", topictree.MaxPayload))
		for i := range 150_000 {
			m := &store.Message{Topic: fmt.Sprintf("many/%d/x", i), Payload: payload}
			if err := b.Publish(m); err != nil {
				t.Fatal(err)
			}
			if i%400 == 399 { // slowly enough that the tap notes each message
				time.Sleep(time.Second / 10)
				publish(t, b, false, "often")
				ask(t, tree, topictree.Query{})
			}
		}
		time.Sleep(time.Second)
		p, all := ask(t, tree, topictree.Query{Limit: 10})
		if len(all) != 2 || p.Topics[0].Topics > topictree.MaxMemory/topictree.MaxPayload ||
			p.Topics[0].Topics < 10_000 || all[1] != "often 1 375 at often" {
			t.Errorf("the tree has %q", all)
		}
	})
}

func TestAClosedTreeSaysSo(t *testing.T) {
	t.Parallel()
	_, tree, end := begin(t)
	end()
	if _, err := tree.Children(topictree.Query{}); !errors.Is(err, topictree.ErrClosed) {
		t.Errorf("the error is %v", err)
	}
}

// BenchmarkWatched publishes 100,000 messages a second to 10,000 topics, while nobody looks at the
// tree and while somebody does. It reports how much of a processor that takes.
func BenchmarkWatched(b *testing.B) {
	names := make([]string, 10_000)
	for i := range names {
		names[i] = fmt.Sprintf("site%d/dev%06d/sensor/temp", i%100, i)
	}
	for _, watched := range []bool{false, true} {
		b.Run(fmt.Sprint(watched), func(b *testing.B) {
			engine, tree, end := begin(b)
			defer end()
			payload, next := make([]byte, 64), time.NewTicker(time.Second/100)
			defer next.Stop()
			seconds, before := 0, testenv.CPUTime(b)
			for ; b.Loop(); seconds++ {
				for i := range 100_000 {
					_ = engine.Publish(&store.Message{Topic: names[i%len(names)], Payload: payload})
					if i%1000 == 0 {
						<-next.C
					}
				}
				if watched {
					if _, err := tree.Children(topictree.Query{Limit: 100}); err != nil {
						b.Fatal(err)
					}
				}
			}
			used := (testenv.CPUTime(b) - before).Seconds()
			b.ReportMetric(100*used/float64(seconds), "%core")
		})
	}
}

func TestTopicsAreFoundByAPartOfTheirNames(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, tree, end := begin(t)
		defer end()
		publish(t, b, true, "home/Kitchen/lamp", "home/bath/lamp")
		ask(t, tree, topictree.Query{}) // from now on the tree is fed
		publish(t, b, false, "a/lamp", "b/lamp", "a/lamp", "c")
		time.Sleep(time.Second)
		synctest.Wait()
		for _, c := range []struct {
			text  string
			limit int
			want  []string
		}{
			{"lamp", 10, []string{"a/lamp", "b/lamp", "home/Kitchen/lamp", "home/bath/lamp"}},
			{"lamp", 3, []string{"a/lamp", "b/lamp", "home/Kitchen/lamp"}},
			{"KITCHEN/l", 10, []string{"home/Kitchen/lamp"}},
			{"garage", 10, nil},
		} {
			found, err := tree.Find(c.text, c.limit)
			var got []string
			for _, topic := range found {
				got = append(got, topic.Topic)
			}
			if err != nil || !slices.Equal(got, c.want) {
				t.Errorf("%q: %q (%v), want %q", c.text, got, err, c.want)
			}
		}
	})
}
