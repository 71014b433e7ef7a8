package logset

import (
	"context"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// Retention says which messages a log keeps. A zero field is no limit.
type Retention struct {
	Age   time.Duration `json:"age"`
	Bytes int64         `json:"bytes"`
	Keep  int           `json:"keep"` // This many messages of each topic stay.
}

// IsStricter reports whether r has a lower limit than an earlier Retention.
func (r Retention) IsStricter(before Retention) bool {
	isLower := func(now, before int64) bool { return now > 0 && (before == 0 || now < before) }
	return isLower(int64(r.Age), int64(before.Age)) || isLower(r.Bytes, before.Bytes) ||
		isLower(int64(r.Keep), int64(before.Keep))
}

type estimateQuestion struct {
	IDs       []string  `json:"ids"`
	Retention Retention `json:"retention"`
}

// Estimate returns about how many messages some logs would lose if each had a Retention.
func (s *Set) Estimate(ctx context.Context, ids []string, r Retention) (sum int64, _ error) {
	found, err := s.estimates.Send(ctx, estimateQuestion{ids, r}, "")
	if err != nil {
		return 0, err
	}
	for _, node := range found.All {
		sum += node.Value
	}
	return sum, nil
}

func (s *Set) estimateHere(_ context.Context, q estimateQuestion) (sum int64, _ error) {
	for _, id := range q.IDs {
		m := (*s.members.Load())[id]
		if m == nil {
			continue
		}
		if l := m.open.Load(); l != nil {
			n, err := estimate(l, q.Retention)
			if err != nil {
				return 0, err
			}
			sum += n
		}
	}
	return sum, nil
}

const (
	// An estimate reads the newest messages up to one of these limits, and samples the others.
	exactMessages, exactBytes = 20_000, 16 << 20
	samples                   = 200
	// MessageOverhead is what the store needs for a message besides its texts, in bytes.
	MessageOverhead = 32
)

// tally applies a Retention to the messages of a log, from the newest to the oldest.
type tally struct {
	Retention
	dates    broker.Dates
	bytes    int64
	perTopic map[string]int64
	removed  int64
}

// add counts a message that stands for n of them.
func (t *tally) add(m *store.Message, n int64) {
	age := t.dates.AgeOf(m.Accepted)
	if t.Keep > 0 {
		t.perTopic[m.Topic] += n
	}
	if t.Age > 0 && age > t.Age || t.perTopic[m.Topic] > int64(t.Keep) {
		t.removed += n
		return
	}
	t.bytes += n * (m.Size() + int64(len(m.ClientID)+len(m.Username)+len(m.Listener)) +
		MessageOverhead)
	if t.Bytes > 0 && t.bytes > t.Bytes {
		t.removed += n
	}
}

func estimate(l *broker.Log, r Retention) (int64, error) {
	t := tally{Retention: r, dates: l.Dates(), perTopic: make(map[string]int64)}
	size := l.Size()
	span := store.Span{To: size.Newest, Reverse: true}
	buffer := make([]store.Delivery, 0, 256)
	read := int64(0)
	for bytes := int64(0); read < exactMessages && bytes < exactBytes; {
		chunk, err := l.Read(span, buffer)
		if err != nil || len(chunk) == 0 {
			return t.removed, err
		}
		for _, d := range chunk {
			t.add(d.Message, 1)
			read, bytes, span.To = read+1, bytes+d.Message.Size(), d.Ordinal-1
		}
	}
	oldest, err := l.Read(store.Span{To: span.To}, buffer[:0:1])
	if err != nil || len(oldest) == 0 {
		return t.removed, err
	}
	width := span.To - oldest[0].Ordinal
	for i, rest := int64(0), size.Messages-read; i < samples; i++ {
		at := store.Span{To: span.To - width*uint64(i)/samples, Reverse: true}
		one, err := l.Read(at, buffer[:0:1])
		if err != nil || len(one) == 0 {
			return t.removed, err
		}
		t.add(one[0].Message, rest*(i+1)/samples-rest*i/samples)
	}
	return t.removed, nil
}
