package bridge

import (
	"fmt"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/lib/amount"
)

const (
	// behindAfter is how long the oldest message may wait before its bridge is behind.
	behindAfter = 5 * time.Minute
	// The rates are measured over at least shortestMeasurement, and about longestMeasurement.
	shortestMeasurement, longestMeasurement = 5 * time.Second, time.Minute
)

// Backlog describes a bridge that sends, but is more than five minutes behind.
type Backlog struct {
	IsMeasured bool    `json:"measured" doc:"is false in the first seconds, in which rate and seconds_left are not known"`
	Rate       float64 `json:"rate" doc:"the messages that it has sent in a second, over the last minute"`
	// SecondsLeft takes new messages into account.
	SecondsLeft float64 `json:"seconds_left,omitempty" doc:"until the queue is empty; absent if it does not shrink"`
	Text        string  `json:"text" doc:"the same as one sentence"`
}

// backlogWatch measures how fast a bridge catches up. Short outages count as time in which it has
// sent nothing, so the forecast also holds for a link that keeps dropping.
type backlogWatch struct {
	mu sync.Mutex
	// samples are about a second apart. There are none unless the bridge is behind.
	samples       []sample
	lastConnected time.Time
}

// A sample has how many messages a bridge had sent at a time, and how many were queued.
type sample struct {
	at     time.Time
	sent   int64
	queued int
}

// note takes the Status of a bridge at a time, and returns its Backlog. That is nil if the bridge
// is not behind, or has long been without a connection, which is a problem of its own.
func (w *backlogWatch) note(now time.Time, s *Status) *Backlog {
	w.mu.Lock()
	defer w.mu.Unlock()
	if s.State == Connected || s.State == Blocked {
		w.lastConnected = now
	}
	age := time.Duration(s.Age * float64(time.Second))
	if age <= behindAfter || now.Sub(w.lastConnected) > longestMeasurement {
		w.samples = nil
		return nil
	}
	last := sample{now, s.MessagesOut, s.Queue}
	if n := len(w.samples); n == 0 || now.Sub(w.samples[n-1].at) >= time.Second {
		w.samples = append(w.samples, last)
	}
	for len(w.samples) > 1 && now.Sub(w.samples[1].at) >= longestMeasurement {
		w.samples = w.samples[1:]
	}
	return backlogBetween(w.samples[0], last, age)
}

func backlogBetween(first, last sample, age time.Duration) *Backlog {
	b := &Backlog{Text: "it is " + amount.About(age) + " behind"}
	elapsed := last.at.Sub(first.at)
	if elapsed < shortestMeasurement {
		return b
	}
	b.IsMeasured, b.Rate = true, float64(last.sent-first.sent)/elapsed.Seconds()
	if b.Rate == 0 {
		b.Text += ", and sends nothing at present"
		return b
	}
	count, unit := amount.Rate(b.Rate)
	noun := "messages"
	if count == 1 {
		noun = "message"
	}
	b.Text += fmt.Sprintf(": it sends %.0f %s %s", count, noun, unit)
	shrinking := float64(first.queued-last.queued) / elapsed.Seconds()
	if shrinking <= 0 {
		b.Text += ", which is too few to catch up"
		return b
	}
	left := amount.TimeFor(last.queued, shrinking)
	b.SecondsLeft = left.Seconds()
	b.Text += ", and catches up in about " + amount.About(left)
	return b
}
