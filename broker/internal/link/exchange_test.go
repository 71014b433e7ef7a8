package link

import (
	"testing"
	"time"

	"github.com/uniomq/unio/store"
)

// deliverChange lets a change of the topic t, from the value "old", arrive at the other broker.
// between is called after it was queued.
func deliverChange(r *Record, between func()) {
	ours := &store.Message{Topic: "t", Payload: []byte("ours"), Accepted: start.UnixMilli()}
	r.Begin(Change{
		Delivery: store.Delivery{Message: ours, QoS: 1}, IsTwoWay: true,
		Replaced: Digest([]byte("old")),
	}, func() bool { return false })
	r.Routed(ours, Queued, true)
	r.Committed(ours, 1)
	between()
	r.Answered(1, start)
}

func connect(r *Record) { r.Connected(true, time.Millisecond, 20, start) }

func arrival(payload string, receivedAt time.Time) *Arrival {
	return &Arrival{
		Topic: []byte("t"), Payload: []byte(payload), IsOfUnio: true,
		ReceivedAt: receivedAt.UnixMilli(),
	}
}

func TestAChangeOfTheOutageWinsBehindABacklogOfAnyLength(t *testing.T) {
	var r Record
	deliverChange(&r, func() { connect(&r) })
	now := start
	for ; now.Sub(start) < 10*maxDoubt; now = now.Add(time.Second) {
		r.NoteArrival(arrival("other", start), now)
		r.Pinged(now)
		r.Ponged(1, true, now)
	}
	if verdict := r.Judge(arrival("theirs", start), now); verdict != Conflict {
		t.Errorf("the verdict is %d", verdict)
	}
}

func TestAChangeDuringABacklogWinsOnlyOverOlderOnes(t *testing.T) {
	for age, want := range map[time.Duration]Verdict{time.Hour: Conflict, -time.Second: Accepted} {
		var r Record
		connect(&r)
		deliverChange(&r, func() {})
		if got := r.Judge(arrival("theirs", start.Add(-age)), start); got != want {
			t.Errorf("one that is older by %v gets the verdict %d", age, got)
		}
	}
}

func TestAShortConnectionSettlesAChangeUnlessItHasLeftABacklog(t *testing.T) {
	for _, c := range []struct {
		backlog int
		payload string
		want    Verdict
	}{
		{3, "theirs", Accepted},
		{3, "old", Accepted},
		{20, "theirs", Conflict},
		{20, "old", Replaced},
	} {
		var r Record
		deliverChange(&r, func() {
			connect(&r)
			for range c.backlog {
				r.NoteArrival(arrival("other", start), start)
			}
		})
		r.Disconnected()
		connect(&r)
		if got := r.Judge(arrival(c.payload, start), start); got != c.want {
			t.Errorf("%+v gets the verdict %d", c, got)
		}
	}
}

func TestAValueThatWasDeliveredAndNotRetainedWaitsForTheNextConnection(t *testing.T) {
	var r Record
	connect(&r)
	d := store.Delivery{Message: &store.Message{Topic: "t", Payload: []byte("on")}}
	r.Begin(Change{Delivery: d}, func() bool { return false })
	r.Left(&d, false, start)
	r.RepeatUnconfirmed(false)
	isRepeatedAtOnce := r.HasLacking()
	r.Disconnected()
	if isRepeatedAtOnce || !r.HasLacking() {
		t.Errorf("it is lacking at once: %t, and later: %t", isRepeatedAtOnce, r.HasLacking())
	}
}
