package api

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/clip"
	"github.com/uniomq/unio/internal/lib/limits/queueroom"
	"github.com/uniomq/unio/internal/lib/terminal"
	"github.com/uniomq/unio/internal/part"
)

const (
	// slowAt is the part of max_queued_messages from which a queue is a problem.
	slowAt = 0.8
	// watchedFrom is the length from which the growth of a queue is measured. A queue that is
	// bounded by room is not halfway to its end with fewer messages.
	watchedFrom = queueroom.SessionFloor / 4
	// watchedBytes is the size from which a shorter queue is watched, because it may fill a disk.
	watchedBytes = 1 << 20
	// shortestMeasurement is the least time over which a rate is measured.
	shortestMeasurement = 5 * time.Second
	day                 = 24 * time.Hour
)

// queueWatch finds the queues that are about to lose messages.
type queueWatch struct {
	broker *broker.Broker
	list   *clients

	mu sync.Mutex
	// growths has the long queues of the last measurement, which was at measuredAt.
	growths    map[queueID]growth
	measuredAt time.Time
}

type queueID struct{ client, mountPoint string }

// A sample is the length of a queue at a time.
type sample struct {
	at       time.Time
	messages int
}

// A growth is how a queue has grown since it has last shrunk.
type growth struct{ first, last sample }

// rate returns by how many messages a second a queue grows. It is the higher of the rates since the
// first and the last sample, so that neither a trickle nor a new flood is underrated.
func (g growth) rate(now sample) (rate float64) {
	for _, then := range []sample{g.first, g.last} {
		if elapsed := now.at.Sub(then.at); elapsed > 0 {
			rate = max(rate, float64(now.messages-then.messages)/elapsed.Seconds())
		}
	}
	return rate
}

// growthOf returns the growth of a queue up to the last measurement. mu is held.
func (w *queueWatch) growthOf(id queueID, now sample) growth {
	g, isKnown := w.growths[id]
	switch {
	case w.growths == nil || now.messages < g.last.messages:
		return growth{now, now}
	case !isKnown: // It was short.
		return growth{sample{at: w.measuredAt}, sample{at: w.measuredAt}}
	}
	return g
}

// problems returns the findings about the queues of this node, the longest first.
func (w *queueWatch) problems(ctx context.Context, most, window int) ([]Finding, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var all []Finding
	view, now, growths := viewOf(ctx), time.Now(), map[queueID]growth{}
	for s := range ahead(w.broker.Sessions()) {
		q, err := s.Queue()
		isSlow := most > 0 && q.Messages > int(slowAt*float64(most)) && !part.IsMailbox(s)
		isShort := q.Messages < watchedFrom && q.Bytes < watchedBytes
		if err != nil || !isSlow && isShort || isLog(s.ID()) || !view.has(s) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		id, length := queueID{s.ID(), s.MountPoint()}, sample{now, q.Messages}
		g := w.growthOf(id, length)
		growths[id] = growth{g.first, length}
		f, isProblem := ofRoom(s, q, g.rate(length))
		if isSlow {
			f, isProblem = ofLimit(s, q, most, window), true
		}
		if isProblem {
			all = append(all, w.named(f, s, q))
		}
	}
	if view == "" && now.Sub(w.measuredAt) >= shortestMeasurement {
		w.growths, w.measuredAt = growths, now
	}
	return worst(all), nil
}

// named returns a finding with the session whose queue it is about.
func (w *queueWatch) named(f Finding, s broker.Session, q broker.Queue) Finding {
	c := w.list.rowOf(w.list.candidateOf(s, time.Now()))
	f.Kind, f.Count, f.Unit = "slow", q.Messages, UnitQueued
	f.Client, f.Tenant = clip.End(c.ID, clip.Name), c.Tenant
	f.User, f.Address = clip.End(c.User, clip.Name), hostOf(c.Address)
	return f
}

// ofLimit describes a queue that is near max_queued_messages.
func ofLimit(s broker.Session, q broker.Queue, most, window int) Finding {
	text := fmt.Sprintf("%d messages are queued, and the limit is %d", q.Messages, most)
	// A client that reads all that it is sent is not slow, but waits for more.
	if window > 0 && q.InFlight == window && q.Buffered == 0 && s.Client() != nil {
		text += fmt.Sprintf("; it has not acknowledged the last %d, so no more are sent. If it "+
			"acknowledges in batches, raise max_inflight_messages above the size of a batch",
			window)
	}
	return Finding{Text: text}
}

// ofRoom describes a queue that is bounded by room, if it is halfway to the point at which it loses
// messages, or if its client seems to be gone. The queue grows by rate messages a second.
func ofRoom(s broker.Session, q broker.Queue, rate float64) (_ Finding, isProblem bool) {
	room := s.QueueRoom(q.Waiting)
	isLong := q.Messages > queueroom.SessionFloor
	untilAbandoned := queueroom.AbandonedAfter - room.Absence
	f := Finding{Subject: "runs out of room", Important: true}
	switch {
	case room.Capacity == 0:
		return f, false
	case untilAbandoned <= 0 && q.Messages >= queueroom.SessionFloor:
		f.Subject = "abandoned"
		f.Text = fmt.Sprintf("the client has been away for %s, so its queue of %d messages takes "+
			"no more", amount.About(room.Absence), q.Messages)
	case room.FillsDisk && 2*q.Messages >= room.Capacity:
		f.Text = fmt.Sprintf("%d messages are queued, and the disk or the quota has room for about %d",
			q.Messages, room.Capacity) +
			forecast("makes the broker refuse messages", room.Capacity-q.Messages, rate)
	case q.Messages >= room.Capacity-room.Capacity/100:
		f.Text = fmt.Sprintf("its queue of %d messages holds more than the room that is still "+
			"free, so it does not grow, and loses a message for each new one", q.Messages)
	case 2*q.Messages >= room.Capacity:
		f.Text = fmt.Sprintf("%d messages are queued, and there is room for about %d", q.Messages,
			room.Capacity) + forecast("begins to lose messages", room.Capacity-q.Messages, rate)
	case isLong && room.Absence >= day:
		f.Subject, f.Important = "away", untilAbandoned <= queueroom.AbandonedAfter/2
		if f.Important {
			f.Subject = "abandoned"
		}
		f.Text = fmt.Sprintf("the client has been away for %s, and %d messages are queued for it. "+
			"In %s its queue takes no more", amount.About(room.Absence), q.Messages,
			amount.About(untilAbandoned))
	default:
		return f, false
	}
	f.Text += ". " + remedy(s)
	return f, true
}

// forecast says when a queue that has room for so many more messages has a consequence.
func forecast(consequence string, left int, rate float64) string {
	if rate <= 0 {
		return ". The queue does not grow at present"
	}
	count, unit := amount.Rate(rate)
	return fmt.Sprintf(". The queue grows by %.0f %s, and %s in about %s", count, unit, consequence,
		amount.About(amount.TimeFor(left, rate)))
}

// remedy says what to do about the long queue of a session.
func remedy(s broker.Session) string {
	switch {
	case part.IsMailbox(s):
		return "Repair or speed up the target of this bridge or flow, or make more room"
	case s.Client() != nil:
		return "Give the client fewer topics, or spread them with a shared subscription"
	}
	command := []string{"unio", "kick", "--remove"}
	if point := s.MountPoint(); point != "" {
		command = append(command, "--mount-point", terminal.Quote(point))
	}
	if strings.HasPrefix(s.ID(), "-") {
		command = append(command, "--")
	}
	command = append(command, terminal.Quote(clip.End(s.ID(), clip.Name)))
	return "Reconnect the client or, if it is gone for good, remove its session: " +
		strings.Join(command, " ")
}
