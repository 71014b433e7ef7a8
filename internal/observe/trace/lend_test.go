package trace_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/mqtt"
)

// lend makes a machine record for a trace of another one, while somebody causes packets there. It
// returns when the trace has as many packets as wanted, or has ended.
func lend(
	t *testing.T, from, to *trace.Traces, id int, r trace.Request, wanted int, cause func(),
) {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	defer end()
	taken, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		loan := trace.Loan{Request: r, KnowsRoutes: true}
		ended <- from.Lend(ctx, loan, func(lot *trace.Lot) error {
			err := to.Take(id, "there", lot)
			select {
			case taken <- struct{}{}:
			case <-ctx.Done():
			}
			return err
		})
	}()
	<-taken // the recording has begun
	cause()
	for {
		if info, err := to.Get(id); err != nil || info.Packets >= wanted {
			break
		}
		<-taken
	}
	end()
	if err := <-ended; err != nil && !errors.Is(err, trace.ErrUnknown) { // the trace has ended
		t.Error(err)
	}
}

func TestATraceHasWhatAnotherMachineRecords(t *testing.T) {
	t.Parallel()
	here, _ := serve(t, broker.Options{})
	there, at := serve(t, broker.Options{})
	const each = 4 // packets
	r := trace.Request{User: "ann", MaxPackets: 2 * each}
	id := begin(t, here, r)
	for i := range 2 { // the second time is as after a lost connection
		lend(t, there, here, id, r, (i+1)*each, func() {
			c := connect(t, at, mqtt.Connect{
				Version: mqtt.V5, ClientID: "a", CleanStart: true, HasUsername: true, Username: "ann",
			})
			c.ask(&mqtt.Subscribe{
				PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: "x"}},
			}, 1)
			_ = c.Close()
		})
	}
	text := written(t, here, id, trace.Text, trace.Reading{})
	if n := strings.Count(text, "Received SUBSCRIBE from a"); n != 2 {
		t.Errorf("the trace has %d SUBSCRIBE:\n%s", n, text)
	}
	if all := there.List(); len(all) > 0 {
		t.Errorf("the other machine lists %+v", all)
	}
}
