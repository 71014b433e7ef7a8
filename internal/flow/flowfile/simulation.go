package flowfile

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/internal/lib/amount"
)

// A TimedMessage is one of several messages of a test case or a dry run.
type TimedMessage struct {
	At       amount.Age `toml:"at" json:"at,omitempty" doc:"how long after the start it arrives, such as 90s; by default with the message before it"`
	Topic    string     `toml:"topic" json:"topic,omitempty" doc:"by default the topic beside the list"`
	Payload  string     `toml:"payload" json:"payload,omitempty"`
	ClientID string     `toml:"clientid" json:"clientid,omitempty"`
}

// SimulationStart is when a list of messages begins by default. It is the start of a day, and so of
// most windows.
var SimulationStart = time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)

// A Timeline says when the messages of a list arrive, and when the clock stops, after its start.
type Timeline struct {
	Arrivals []time.Duration
	End      time.Duration
}

// NewTimeline reads the times of some messages. Without until, the clock runs until the last
// message has had its effect. m may be nil.
func NewTimeline(all []TimedMessage, until amount.Age, m *Mode) (t Timeline, err error) {
	for i, one := range all {
		t.End, err = notBefore(t.End, one.At)
		if err != nil {
			return t, fmt.Errorf("at of message %d: %w", i+1, err)
		}
		t.Arrivals = append(t.Arrivals, t.End)
	}
	switch {
	case m == nil && until != "":
		return t, errors.New("until: expected it only for a flow with a mode")
	case m != nil && until == "":
		t.End += m.Delay()
	}
	t.End, err = notBefore(t.End, until)
	if err != nil {
		return t, fmt.Errorf("until: %w", err)
	}
	return t, nil
}

func notBefore(earlier time.Duration, text amount.Age) (time.Duration, error) {
	if text == "" {
		return earlier, nil
	}
	const longest = 3650 * 24 * time.Hour
	at, err := amount.ParseDuration(string(text))
	if err != nil || at < earlier || at > longest {
		return 0, fmt.Errorf(`expected a time after the start, such as "90s", and not before the `+
			"previous message, not %.40q", text)
	}
	return at, nil
}

// A Simulation runs the mode of a flow with a clock of its own.
type Simulation struct {
	// Inputs are those of the next message. The caller reads them.
	Inputs Inputs
	Table  *mode.Table
}

// NewSimulation returns the state of a flow with a mode that has just been created.
func NewSimulation(f *Flow, start time.Time) *Simulation {
	s := &Simulation{Table: mode.New(f.Mode.Settings)}
	s.Table.Resume(start.UnixMilli())
	for _, key := range f.ExpectedKeys() {
		s.Table.Expect(key)
	}
	return s
}

// Advance sets the clock, and returns the results since the last call.
func (s *Simulation) Advance(to time.Time) []mode.Result {
	s.Table.Advance(to.UnixMilli(), math.MaxInt)
	var all []mode.Result
	for _, encoded := range s.Table.Results() {
		r, _ := mode.ParseResult(encoded) // The Table has just written it.
		all = append(all, r)
	}
	return all
}
