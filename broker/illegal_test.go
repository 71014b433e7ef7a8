package broker_test

import (
	"bytes"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/illegal"
	"github.com/uniomq/unio/mqtt"
)

// ownGoroutines counts the goroutines that run code of this package. The runtime starts and ends
// others at any time.
func ownGoroutines() (n int) {
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	for stack := range bytes.SplitSeq(stacks, []byte("\n\n")) {
		if bytes.Contains(stack, []byte("unio/broker.(")) {
			n++
		}
	}
	return n
}

// wantDetails returns an event that checks that the cause says more than its reason code.
func wantDetails(t *testing.T) func(*broker.Client, error) {
	return func(c *broker.Client, cause error) {
		if code, ok := errors.AsType[mqtt.ReasonCode](cause); ok && cause.Error() == code.Error() &&
			code != mqtt.SessionTakenOver {
			t.Errorf("client %q has ended with %v, without details", c.ID, cause)
		}
	}
}

// TestIllegalPacketsGetTheirReaction sends the packets of the catalogue, first one case at a time
// and then many at once. No goroutine may be left. The function serve checks that there was no
// panic.
func TestIllegalPacketsGetTheirReaction(t *testing.T) {
	for name, v := range map[string]mqtt.Version{
		"3.1": mqtt.V31, "3.1.1": mqtt.V311, "5.0": mqtt.V5,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b, l := serve(t, broker.Options{
					Limits: broker.Limits{ReceiveMaximum: illegal.ReceiveMaximum},
					Events: broker.Events{Refused: wantDetails(t), Disconnected: wantDetails(t)},
				})
				synctest.Wait()
				goroutines := ownGoroutines()
				for _, workers := range []int{1, 16} {
					if err := illegal.Play(l.Dial, illegal.Cases(v), workers); err != nil {
						t.Errorf("%d at a time: %v", workers, err)
					}
					synctest.Wait()
					n := b.Stats()
					if left := n.Connections + n.Unaccepted + n.Sessions + n.Subscriptions +
						n.SharedSubscriptions + n.Retained; left != 0 {
						t.Errorf("%d at a time: left over: %+v", workers, n)
					}
					if n := ownGoroutines(); n > goroutines {
						// there may be fewer, if an earlier test had some left at the beginning
						t.Errorf("%d at a time: %d goroutines, %d before", workers, n, goroutines)
					}
				}
			})
		})
	}
}
