package check

import (
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
)

const (
	never = history.Never
	// moment is how long a server without a fault may take to do what a packet asks for.
	moment = time.Second
	// while is how long it may take to work off a burst.
	while = 8 * time.Second
)

// model is a history, what follows from it, and what the checks have found so far. Each layer
// builds on the one that it embeds: timeline, fanOut, audience.
type model struct {
	*audience
	violations []*violation
	spent      map[counter]float64 // It has the drops that have excused a violation so far.
	paid       map[payment]bool
	doubts     []doubt
	// chargedInstead has the counters that have paid for the doubts which have given way.
	chargedInstead map[payment]counter
	// moves has for each session the times at which a move has explained a loss at QoS 0.
	moves map[*session][]time.Duration

	done map[*history.Object]map[arrival][]*history.Delivery // It is a cache: see jobsDone.
}

func newModel(h *history.History) *model {
	tl := &timeline{History: h, setup: &h.Plan.Setup, counts: make(map[string]int)}
	return &model{
		audience: newAudience(newFanOut(tl)), spent: make(map[counter]float64),
		paid: make(map[payment]bool), moves: make(map[*session][]time.Duration),
		chargedInstead: make(map[payment]counter),
		done:           make(map[*history.Object]map[arrival][]*history.Delivery),
	}
}
