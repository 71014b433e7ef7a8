package queue

import (
	"context"
	"math"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
)

const (
	slowStep = 250 * time.Millisecond
	// slowSteps is the number of steps after which there is no limit.
	slowSteps = 8
)

// slowStart limits a new member at QoS 0, whose messages are gone once they are sent. It gets one
// message, and twice as many after each pause. So a client that only wants to see a message has
// left before it has taken many.
type slowStart struct {
	step     int
	spent    int       // This many messages were taken in the step.
	resumeAt time.Time // The step begins then.
}

// await waits until the member may get messages, or until ctx ends, and returns how many.
func (s *slowStart) await(ctx context.Context) int {
	if s.step >= slowSteps {
		return math.MaxInt
	}
	if wait := time.Until(s.resumeAt); wait > 0 {
		clock.Sleep(ctx, wait)
	}
	return 1<<s.step - s.spent
}

func (s *slowStart) spend(messages int) {
	s.spent += messages
	if s.step < slowSteps && s.spent >= 1<<s.step {
		*s = slowStart{step: s.step + 1, resumeAt: time.Now().Add(slowStep)}
	}
}
