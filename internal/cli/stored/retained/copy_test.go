package retained

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

func TestAStalledBrokerHasNotFinished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := memnet.Pipe()
		var arrived, resumed atomic.Bool
		var serving sync.WaitGroup
		serving.Go(func() {
			b := servertest.NewClient(t, there, mqtt.V311)
			b.Receive()
			b.Send(&mqtt.Connack{})
			time.Sleep(5 * quietTime)
			resumed.Store(true)
			for range 2 { // the first answer is late, so it proves nothing
				b.Send(&mqtt.Unsuback{PacketID: servertest.Expect[*mqtt.Unsubscribe](b).PacketID})
			}
		})
		o := client.Options{Connect: mqtt.Connect{CleanStart: true}}
		c, err := client.Connect(t.Context(), here, o)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if err := awaitQuiet(t.Context(), c, &arrived); err != nil || !resumed.Load() {
			t.Errorf("%v, after the stall: %v", err, resumed.Load())
		}
		serving.Wait()
	})
}
