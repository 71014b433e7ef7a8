package router

import (
	"slices"
	"testing"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

const noLocal = 1 << 2

// fakeSession is its own Receiver, and answers each offer with its result.
type fakeSession struct {
	key       string
	filters   filterset.Set
	oneCopy   bool
	isOffline bool
	result    Result
}

func (s *fakeSession) Key() string                                 { return s.key }
func (s *fakeSession) Filters() *filterset.Set                     { return &s.filters }
func (s *fakeSession) Receiver() Receiver[*fakeSession, *fakeWork] { return s }
func (s *fakeSession) WantsOneCopy() bool                          { return s.oneCopy }
func (s *fakeSession) IsConnected() bool                           { return !s.isOffline }
func (s *fakeSession) IsPresent(byte) bool                         { return !s.isOffline }

func (s *fakeSession) Offer(w *fakeWork, to topic.Subscription[*fakeSession], turn Turn) Outcome {
	if s.result != Delivered && (s.result != OutputFull || !turn.IsLastResort) {
		return Outcome{Result: s.result, Cause: 7}
	}
	w.delivered = append(w.delivered, s.key)
	w.options = append(w.options, to.Options)
	return Outcome{Result: Delivered}
}

// fakeWork records what has become of the messages.
type fakeWork struct {
	excluded        *fakeSession
	delivered, lost []string
	options         []byte
}

func (w *fakeWork) Excludes(s *fakeSession) bool { return s == w.excluded }

func (w *fakeWork) CountLoss(s *fakeSession, cause uint8) {
	if cause == 7 {
		w.lost = append(w.lost, s.key)
	}
}

type fixture struct {
	*Router[*fakeSession, *fakeWork]
	mounts mount.Table
	work   fakeWork
}

func newFixture() *fixture {
	f := new(fixture)
	f.Router = New[*fakeSession](&f.mounts)
	return f
}

func (f *fixture) add(key, filter string, options byte) *fakeSession {
	s := &fakeSession{key: key}
	f.Subscribe(s, store.Subscription{Filter: filter, Options: options})
	return s
}

// route routes a message as a broker does, and returns who has got it, in order of their keys.
func (f *fixture) route(m SharedMessage[*fakeSession], audience string) []string {
	f.work = fakeWork{excluded: f.work.excluded}
	var matches Matches[*fakeSession]
	f.Match(m.Topic, audience, &matches)
	f.RemoveDuplicates(&matches)
	f.OfferToEach(&f.work, m.Publisher, matches.Subs)
	for _, g := range matches.Groups {
		f.OfferToGroup(&f.work, m, g)
	}
	return slices.Sorted(slices.Values(f.work.delivered))
}

func (f *fixture) publish(name string) []string {
	return f.route(SharedMessage[*fakeSession]{Topic: []byte(name)}, "")
}

func expect(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAMessageGoesToEachMatchingSubscriptionUntilItEnds(t *testing.T) {
	f := newFixture()
	a := f.add("a", "home/+", 0)
	f.add("b", "home/door", 0)
	f.add("c", "shed/#", 0)
	expect(t, f.publish("home/door"), "a", "b")
	expect(t, slices.Sorted(slices.Values(f.MatchingFilters("home/door"))), "home/+", "home/door")
	if !f.HasMatched("home/+") || f.HasMatched("shed/#") {
		t.Error("the marks do not tell the filters that have matched")
	}
	if !f.Unsubscribe(a, "home/+") || f.Unsubscribe(a, "home/+") {
		t.Error("Unsubscribe does not tell whether the subscription existed")
	}
	expect(t, f.publish("home/door"), "b")
}

func TestASecondSubscriptionToAFilterReplacesTheFirst(t *testing.T) {
	f := newFixture()
	a := f.add("a", "$share/g/x", 0)
	if f.Subscribe(a, store.Subscription{Filter: "$share/g/x", Options: 1}) {
		t.Error("the second subscription counts as new")
	}
	if s, _ := f.Find(a, "$share/g/x"); s.Options != 1 || f.CountShared() != 1 {
		t.Errorf("options %d, and %d shared subscriptions", s.Options, f.CountShared())
	}
}

func TestNoLocalAndPassiveSubscriptionsAreOfferedNothing(t *testing.T) {
	f := newFixture()
	publisher := f.add("publisher", "x", noLocal)
	f.add("other", "x", noLocal)
	f.add("feed", "x", Passive)
	m := SharedMessage[*fakeSession]{Topic: []byte("x"), Publisher: publisher}
	expect(t, f.route(m, ""), "other")
	expect(t, f.work.lost)
}

func TestALossIsCountedAndASkipIsNot(t *testing.T) {
	f := newFixture()
	f.add("lost", "x", 0).result = Lost
	f.add("skipped", "x", 0).result = Skipped
	expect(t, f.publish("x"))
	expect(t, f.work.lost, "lost")
}

func TestASessionThatWantsOneCopyGetsThatWithTheHighestQoS(t *testing.T) {
	f := newFixture()
	s := f.add("a", "x/#", 0)
	f.Subscribe(s, store.Subscription{Filter: "x/+", Options: 2})
	f.Subscribe(s, store.Subscription{Filter: "x/y", Options: 1})
	expect(t, f.publish("x/y"), "a", "a", "a")
	s.oneCopy = true
	expect(t, f.publish("x/y"), "a")
	if f.work.options[0] != 2 {
		t.Errorf("the copy is at QoS %d", f.work.options[0])
	}
}

func TestAMessageWithAnAudienceGoesOnceToItsSessionsAndToNoGroup(t *testing.T) {
	f := newFixture()
	s := f.add("$flow/a", "x", 0)
	f.Subscribe(s, store.Subscription{Filter: "#"})
	f.add("client", "x", 0)
	f.add("$flow/b", "$share/g/x", 0)
	expect(t, f.route(SharedMessage[*fakeSession]{Topic: []byte("x")}, "$flow/"), "$flow/a")
}

func TestAMountPointHidesItsDollarTopicsFromLeadingWildcards(t *testing.T) {
	f := newFixture()
	f.mounts.Add("listener", "site/")
	wild, exact := store.Key("wild", "site/"), store.Key("exact", "site/")
	f.add(wild, "site/#", 0)
	f.add(wild, "$share/g/site/#", 0)
	f.add(exact, "site/$state", 0)
	f.add("outside", "site/#", 0)
	expect(t, f.publish("site/$state"), exact, "outside")
	expect(t, f.publish("site/state"), "outside", wild, wild)
}

func TestTheMembersOfAGroupTakeTurns(t *testing.T) {
	f := newFixture()
	f.add("a", "$share/g/x", 0)
	f.work.excluded = f.add("elsewhere", "$share/g/x", 0)
	f.add("b", "$share/g/x", 0)
	for _, want := range []string{"a", "b", "a"} {
		expect(t, f.publish("x"), want)
	}
}

func TestAGroupPrefersSpaceThenAnOfflineQueueThenAFullOutput(t *testing.T) {
	f := newFixture()
	full := f.add("full", "$share/g/x", 0)
	offline := f.add("offline", "$share/g/x", 0)
	ready := f.add("ready", "$share/g/x", 0)
	full.result, offline.isOffline = OutputFull, true
	expect(t, f.publish("x"), "ready")
	ready.result = Skipped
	expect(t, f.publish("x"), "offline")
	offline.result = Skipped
	expect(t, f.publish("x"), "full")
	expect(t, f.work.lost)
}

func TestAGroupThatCannotTakeAMessageCountsOneLoss(t *testing.T) {
	f := newFixture()
	f.add("a", "$share/g/x", 0).result = Lost
	f.add("b", "$share/g/x", 0).result = Lost
	expect(t, f.publish("x"))
	expect(t, f.work.lost, "b")
}

func TestAnAbsentMemberIsSkippedUntilItReturns(t *testing.T) {
	f := newFixture()
	s := f.add("a", "$share/g/x", 0)
	m := SharedMessage[*fakeSession]{Topic: []byte("x"), IsOnlyForPresent: true}
	s.isOffline = true
	if !f.OfferToGroup(&f.work, m, f.Group("$share/g/x")) {
		t.Error("the absent member does not count")
	}
	s.isOffline = false
	expect(t, f.route(m, ""))
	f.ReturnToGroups(s)
	expect(t, f.route(m, ""), "a")
}

func TestAKeyStaysWithItsMemberWhileOthersLeave(t *testing.T) {
	f := newFixture()
	var members []*fakeSession
	for _, key := range []string{"a", "b", "c", "d"} {
		members = append(members, f.add(key, "$share/g/x", 0))
	}
	m := SharedMessage[*fakeSession]{Topic: []byte("x"), Key: 42, HasKey: true}
	chosen := f.route(m, "")
	if len(chosen) != 1 {
		t.Fatalf("the message went to %q", chosen)
	}
	for _, s := range members {
		if s.key != chosen[0] {
			f.Unsubscribe(s, "$share/g/x")
		}
		expect(t, f.route(m, ""), chosen...)
	}
}
