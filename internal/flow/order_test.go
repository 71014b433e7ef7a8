package flow_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// publishAsMany publishes each number as another client, and returns them as texts.
func (s *site) publishAsMany(topic func(n int) string, qos byte, from, to int) (all []string) {
	s.t.Helper()
	for n := from; n < to; n++ {
		all = append(all, fmt.Sprint(n))
		err := s.broker.Publish(&store.Message{
			Topic: topic(n), Payload: fmt.Append(nil, n), QoS: qos, ClientID: fmt.Sprint("pub", n),
		})
		if err != nil {
			s.t.Fatal(err)
		}
	}
	return all
}

// awaitStored waits until the queue of toWeb's action has n messages in the store.
func (s *site) awaitStored(n int) {
	s.t.Helper()
	testenv.Until(s.t, fmt.Sprint(n, " messages are stored"), func() bool {
		session, _ := s.broker.Session("$flow/f/web", "")
		stored, err := session.CountStored()
		return stored == n && err == nil
	})
}

func oneTopic(int) string { return "a/1" }

// serveOnceUp starts a server that fails until isUp is set.
func serveOnceUp(t *testing.T) (to web, isUp *atomic.Bool) {
	t.Helper()
	isUp = new(atomic.Bool)
	return serve(t, func(string) int {
		if isUp.Load() {
			return http.StatusOK
		}
		return http.StatusServiceUnavailable
	}), isUp
}

const allOfA = `SELECT payload, id FROM "a/#"`

func TestATopicKeepsItsOrderWhoeverPublishes(t *testing.T) {
	t.Parallel()
	to, isUp := serveOnceUp(t)
	s := begin(t, t.TempDir(), toWeb(to, allOfA, "body = '${payload}'"))
	defer s.end()
	want := s.publishAsMany(oneTopic, 1, 0, 40)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Retries > 0 })
	isUp.Store(true)
	expect(t, to.got, want...)
}

func TestARepublishActionKeepsTheOrderOfAllTopics(t *testing.T) {
	t.Parallel()
	to := serve(t, ok)
	s := begin(t, t.TempDir(), toWeb(to, `SELECT payload FROM "last"`, "body = '${payload}'\n"+
		"[flow.merge]\nsql = '"+allOfA+"'\naction = [{topic = 'last', payload = '${payload}'}]"))
	defer s.end()
	if err := s.flows.SetPaused("merge", true); err != nil {
		t.Fatal(err)
	}
	want := s.publishAsMany(func(n int) string { return fmt.Sprint("a/", n) }, 1, 0, 40)
	if err := s.flows.SetPaused("merge", false); err != nil {
		t.Fatal(err)
	}
	expect(t, to.got, want...)
}

func TestMessagesAtQoS0OutlastAnOrderlyStop(t *testing.T) {
	t.Parallel()
	var firstTry atomic.Pointer[string]
	down := serve(t, func(body string) int {
		firstTry.CompareAndSwap(nil, &body)
		return http.StatusServiceUnavailable
	})
	dir, body := t.TempDir(), "body = '${payload} ${id}'"
	s := begin(t, dir, toWeb(down, allOfA, body))
	want := s.publishAsMany(oneTopic, 0, 0, 300)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Retries > 0 })
	s.end()

	up := serve(t, ok)
	s = begin(t, dir, toWeb(up, allOfA, body))
	defer s.end()
	expect(t, up.got, *firstTry.Load()) // It has kept its id.
	for _, n := range want[1:] {
		if got := testenv.Receive(t, up.got); !strings.HasPrefix(got, n+" ") {
			t.Fatalf("got %s, want %s", got, n)
		}
	}
}

func TestMessagesAtQoS0AreStoredWhileTheTargetFails(t *testing.T) {
	t.Parallel()
	to, isUp := serveOnceUp(t)
	s := begin(t, t.TempDir(), toWeb(to, allOfA, "body = '${payload}'"))
	defer s.end()
	want := s.publishAsMany(oneTopic, 0, 0, 100)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.State == flow.Failing })
	began := s.flows.List()[0].Actions[0].Since
	s.awaitStored(100)
	want = append(want, s.publishAsMany(oneTopic, 0, 100, 200)...)
	s.awaitStored(200)
	if a := s.flows.List()[0].Actions[0]; a.State != flow.Failing || !a.Since.Equal(began) {
		t.Errorf("the outage has begun at %v, and the action is %+v", began, a)
	}
	isUp.Store(true)
	for n := 200; n < 300; n++ { // These come while the stored ones leave.
		want = append(want, s.publishAsMany(oneTopic, 0, n, n+1)...)
		expect(t, to.got, want[:2]...)
		want = want[2:]
	}
	expect(t, to.got, want...)
}

func TestMessagesAtQoS0AreStoredLongBeforeAHangingAttemptTimesOut(t *testing.T) {
	t.Parallel()
	hanging, answer := context.WithCancel(t.Context())
	defer answer()
	to := serve(t, func(string) int {
		<-hanging.Done()
		return http.StatusOK
	})
	s := begin(t, t.TempDir(), toWeb(to, allOfA, "body = '${payload}'\ntimeout = '10m'"))
	defer s.end()
	want := s.publishAsMany(oneTopic, 0, 0, 100)
	s.awaitStored(100)
	answer()
	var got []string
	for len(got) < len(want) {
		// The first message is sent again, and the attempt that was cut off may end late.
		if body := testenv.Receive(t, to.got); body != want[0] || len(got) == 0 {
			got = append(got, body)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestAnEditIsTriedOnTheQueuedMessages(t *testing.T) {
	t.Parallel()
	s := begin(t, t.TempDir(), "")
	defer s.end()
	copies := []flow.Keys{{"topic": "b"}}
	err := errors.Join(s.flows.SetFlow("f", flow.Definition{SQL: allOfA, Actions: copies}),
		s.flows.SetPaused("f", true))
	if err != nil {
		t.Fatal(err)
	}
	s.publishAsMany(func(n int) string { return fmt.Sprint("a/", n%4) }, 1, 0, 40)
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Queue == 40 })
	for _, c := range []struct {
		sql    string
		action flow.Keys
		mode   flowfile.ModeKeys
		want   flow.Preview
	}{
		{sql: `SELECT payload AS v FROM "a/#"`},
		{sql: `SELECT payload FROM "a/1"`, want: flow.Preview{Unusable: 30}},
		{sql: allOfA + " WHERE payload >= 15", want: flow.Preview{Unusable: 15}},
		{mode: flowfile.ModeKeys{Changes: true}},
		{mode: flowfile.ModeKeys{Silence: "15m"}, want: flow.Preview{Unusable: 40}},
		{action: flow.Keys{"topic": "b/${room}"}, want: flow.Preview{Unusable: 40}},
		{action: flow.Keys{"topic": "b", "name": "other"}, want: flow.Preview{Removes: 40}},
	} {
		next := flow.Definition{SQL: cmp.Or(c.sql, allOfA), Actions: copies, ModeKeys: c.mode}
		if c.action != nil {
			next.Actions = []flow.Keys{c.action}
		}
		got, err := s.flows.PreviewEdit(t.Context(), flow.Edit{Flow: "f", Definition: next})
		if got != c.want || err != nil {
			t.Errorf("%+v has the preview %+v (%v)", c, got, err)
		}
	}
}

func TestAPausedFlowStoresItsMessagesAtQoS0(t *testing.T) {
	t.Parallel()
	to := serve(t, ok)
	s := begin(t, t.TempDir(), toWeb(to, allOfA, "body = '${payload}'"))
	defer s.end()
	if err := s.flows.SetPaused("f", true); err != nil {
		t.Fatal(err)
	}
	want := s.publishAsMany(oneTopic, 0, 0, 100)
	s.awaitStored(100)
	if err := s.flows.SetPaused("f", false); err != nil {
		t.Fatal(err)
	}
	expect(t, to.got, want...)
}

func TestManyResultsForAPhoneBecomeOneMessage(t *testing.T) {
	t.Parallel()
	to := serve(t, ok)
	to.URL += "/topic"
	file := toWeb(to, allOfA, "text = 'Silent: ${payload}'")
	s := begin(t, t.TempDir(), strings.Replace(file, "url", "format = 'ntfy'\nurl", 1))
	defer s.end()
	if err := s.flows.SetPaused("f", true); err != nil {
		t.Fatal(err)
	}
	s.publishAsMany(oneTopic, 1, 0, 499)
	if err := s.flows.SetPaused("f", false); err != nil {
		t.Fatal(err)
	}
	got := testenv.Receive(t, to.got)
	if !strings.HasPrefix(got, "499 notifications\n\nSilent: 0\nSilent: 1\n") ||
		!strings.HasSuffix(got, "Silent: 9\nand 489 more") {
		t.Errorf("got %q", got)
	}
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent == 499 && a.Queue == 0 })
}
