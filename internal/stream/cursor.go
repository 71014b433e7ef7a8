package stream

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/amount"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// An Offset names one message of a stream. Ordinals are used again after a restore from a backup,
// so it also has the message's store.Message.Accepted.
type Offset struct {
	Partition int    `json:"partition"`
	Ordinal   uint64 `json:"ordinal"`
	Accepted  int64  `json:"accepted"`
}

// Append appends the offset as PARTITION:ORDINAL:MILLISECONDS.
func (o Offset) Append(b []byte) []byte {
	b = append(strconv.AppendInt(b, int64(o.Partition), 10), ':')
	b = append(strconv.AppendUint(b, o.Ordinal, 10), ':')
	return strconv.AppendInt(b, o.Accepted, 10)
}

func (o Offset) String() string { return string(o.Append(nil)) }

func parseOffset(text string) (o Offset, ok bool) {
	fields := strings.Split(strings.TrimSpace(text), ":")
	if len(fields) != 3 {
		return o, false
	}
	var numbers [3]uint64
	for i, field := range fields {
		n, err := strconv.ParseUint(field, 10, 62)
		if err != nil {
			return o, false
		}
		numbers[i] = n
	}
	o = Offset{int(numbers[0]), numbers[1], int64(numbers[2])}
	return o, numbers[0] < broker.MaxPartitions
}

// An Entry is a message of a stream.
type Entry struct {
	Offset Offset
	// Time is when the broker accepted the message, by its clock as it is set now.
	Time    int64
	Message *store.Message // It must not be changed.

	missedBefore int64 // This is the part of answer.Missed that lies before the entry.
}

// Start says where a Reader begins. The zero value is the oldest message.
type Start struct {
	Latest bool     `json:"latest,omitempty"` // The reader gets only new messages.
	Time   int64    `json:"time,omitempty"`   // It begins with the messages of this time.
	After  []Offset `json:"after,omitempty"`  // It begins after these, one for each partition.
}

// ParseStart reads "earliest", "latest", microseconds since 1970, a time as for ParseTime, or a
// list of offsets with commas.
func ParseStart(text string) (Start, error) {
	switch text {
	case "earliest":
		return Start{}, nil
	case "latest":
		return Start{Latest: true}, nil
	}
	if micros, err := strconv.ParseUint(text, 10, 63); err == nil {
		return Start{Time: int64((micros + 999) / 1000)}, nil
	}
	if at, err := ParseTime(text); err == nil {
		return Start{Time: at}, nil
	}
	var start Start
	for item := range strings.SplitSeq(text, ",") {
		o, ok := parseOffset(item)
		again := slices.ContainsFunc(start.After, func(other Offset) bool {
			return other.Partition == o.Partition
		})
		if !ok || again {
			return Start{}, fmt.Errorf("expected as offset earliest, latest, microseconds since "+
				"1970, a time such as -15m, or one PARTITION:ORDINAL:MILLISECONDS for each "+
				"partition, not %.80q", text)
		}
		start.After = append(start.After, o)
	}
	return start, nil
}

// ParseTime reads a time in RFC 3339, or one before now such as "-15m" or "-7d". The result is at
// least 1, because 0 means that there is no time.
func ParseTime(text string) (int64, error) {
	if ago, isRelative := strings.CutPrefix(text, "-"); isRelative {
		if d, err := amount.ParseDuration(ago); err == nil && d >= 0 {
			return max(clock.Now().Add(-d).UnixMilli(), 1), nil
		}
	}
	// A + that is not escaped in a URL arrives as a space.
	at, err := time.Parse(time.RFC3339, strings.ReplaceAll(text, " ", "+"))
	if err != nil {
		return 0, fmt.Errorf("expected a time such as 2026-01-31T03:12:00Z, -15m or -7d, not %.80q",
			text)
	}
	return max(at.UnixMilli(), 1), nil
}

// ofPartition returns the Start for one partition. A partition that the offsets do not name had no
// message for the reader until their time, because a Reader merges the partitions by time.
func (s Start) ofPartition(number int) Start {
	if len(s.After) == 0 {
		return s
	}
	oldest := s.After[0].Accepted
	for _, o := range s.After {
		if o.Partition == number {
			return Start{After: []Offset{o}}
		}
		oldest = min(oldest, o.Accepted)
	}
	return Start{Time: oldest}
}

// A Position is how far a reader has come in one partition.
type Position struct {
	// Ordinal and Accepted are those of the last message that the reader has passed.
	Ordinal  uint64 `json:"ordinal"`
	Accepted int64  `json:"accepted"`
	// Began is the newest ordinal at the time that the reader began. Later messages are live ones.
	Began uint64 `json:"began"`
	// From, unless it is 0, is the time before which the reader skips messages.
	From int64 `json:"from,omitempty"`
}

// A Cursor is how far a reader has come in a stream. It survives as JSON.
type Cursor struct {
	Stream    string     `json:"stream"` // This is the key of the stream.
	Positions []Position `json:"positions"`
}

// Clone returns a copy that shares no memory with c.
func (c Cursor) Clone() Cursor { return Cursor{c.Stream, slices.Clone(c.Positions)} }

// Advance moves the cursor from before a page to just after one of its entries. The caller must
// advance it over the entries in their order.
func (c Cursor) Advance(e *Entry) {
	p := &c.Positions[e.Offset.Partition]
	p.Ordinal, p.Accepted = e.Offset.Ordinal, e.Offset.Accepted
}
