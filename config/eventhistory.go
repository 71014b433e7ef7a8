package config

import "time"

// EventHistory has the limits of the file that keeps the connects, disconnects, refusals and drops
// of clients.
type EventHistory struct {
	// MaxBytes is the largest size of the file; 0: no events are saved.
	MaxBytes int64
	// MaxAge is how long an event stays in the file.
	MaxAge time.Duration
	// Interval is the shortest time between two writes.
	Interval time.Duration
}

// minEventHistory is the smallest size that leaves room for some events of the largest size.
const minEventHistory = 100_000

var eventHistoryAge = Option{
	Name: "event_history_age", Kind: Duration, Default: "30d", Fixed: true,
	Doc: "How long the events of clients are kept across restarts; see event_history_size.",
	set: func(t *target, v value) error {
		t.cfg.EventHistory.MaxAge = time.Duration(v.number) * time.Second
		return nil
	},
}

var eventHistoryInterval = Option{
	Name: "event_history_interval", Kind: Number, Min: 2, Max: 86400, Unit: "seconds",
	Default: "60", Fixed: true,
	Doc: "The time between two writes of client events. A crash loses the events since the last " +
		"write. Up to 60, the first of a series of dropped messages is written sooner. A longer " +
		"interval spares an SD card.",
	set: func(t *target, v value) error {
		t.cfg.EventHistory.Interval = time.Duration(v.number) * time.Second
		return nil
	},
}

var eventHistorySize = Option{
	Name: "event_history_size", Kind: Number, Max: 64_000_000, Unit: "bytes", Default: "8000000",
	Fixed: true,
	Doc: "The largest size of the file that keeps the connects, disconnects, refusals and drops " +
		"of clients across restarts, at least 100000. It also stays within a 32nd of " +
		"memory_limit. The list of offline clients adds to it. It needs persistence. " +
		"With 0, no events are saved.",
	set: func(t *target, v value) error {
		if v.number > 0 && v.number < minEventHistory {
			return expected("0, or at least %d bytes", minEventHistory)
		}
		t.cfg.EventHistory.MaxBytes = v.number
		return nil
	},
}
