package brokerpart

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

// Loaded is what a broker has found in its store at the start.
type Loaded struct {
	// Sessions leaves out those that the broker has for itself, such as for flows.
	Sessions int
	// Queued counts a message once for each queue in which it waits to be sent.
	Queued int
	// Retained leaves out the messages below $SYS.
	Retained int
}

// String returns the numbers for a sentence.
func (l Loaded) String() string {
	return fmt.Sprintf("%s, %s and %s", count(l.Sessions, "session"),
		count(l.Queued, "queued message"), count(l.Retained, "retained message"))
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// CountLoaded returns what the broker has. Call it before clients and features change that.
func (bp *Part) CountLoaded() Loaded {
	stats := bp.o.Broker.Stats()
	loaded := Loaded{Retained: int(stats.Retained - stats.RetainedSys)}
	for s := range bp.o.Broker.Sessions() {
		id := s.ID()
		isPrefix := func(prefix string) bool { return strings.HasPrefix(id, prefix) }
		if !slices.ContainsFunc(broker.ReservedIDs, isPrefix) {
			loaded.Sessions++
		}
		queue, _ := s.Queue() // A store that fails ends the broker by itself.
		loaded.Queued += queue.Messages
	}
	return loaded
}

// checkWithoutStore returns what a configuration asks for that needs a store, if it has none. The
// parser cannot decide that, because the command may still turn persistence on.
func checkWithoutStore(cfg *config.Config) (warnings []config.Warning, _ error) {
	if cfg.Persistence {
		return nil, nil
	}
	for i := range cfg.Listeners {
		if cfg.Listeners[i].Tenants.Kind != "" {
			at := cfg.Origin("tenant_from", i)
			warnings = append(warnings, config.Warning{
				File: at.File, Line: at.Line, Option: "tenant_from",
				Msg: "without persistence true, a restart deletes all tenants",
			})
		}
	}
	if !cfg.Delayed.On {
		return warnings, nil
	}
	at := cfg.Origin("delayed_messages", -1)
	err := errors.New("expected persistence true: delayed messages wait on the disk, so they also " +
		"rule out -p 0 and --ephemeral")
	return warnings, config.Errors{}.Add(err, at.File, at.Line, "delayed_messages")
}
