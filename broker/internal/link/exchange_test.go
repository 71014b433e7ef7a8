package link

import (
	"testing"
	"time"

	"github.com/uniomq/unio/store"
)

func TestAChangeOfTheOutageWinsBehindABacklogOfAnyLength(t *testing.T) {
	var r Record
	ours := &store.Message{Topic: "t", Payload: []byte("ours")}
	r.Begin(Change{Delivery: store.Delivery{Message: ours, QoS: 1}, IsTwoWay: true},
		func() bool { return false })
	r.Routed(ours, Queued, true)
	r.Committed(ours, 1)
	now := start
	r.Connected(true, time.Millisecond, now)
	r.Answered(1, now)
	for ; now.Sub(start) < 10*maxDoubt; now = now.Add(time.Second) {
		r.NoteWaited(now)
		r.Pinged(now)
		r.Ponged(1, true, now)
	}
	if verdict := r.Judge([]byte("t"), []byte("theirs"), now); verdict != Conflict {
		t.Errorf("the verdict is %d", verdict)
	}
}
