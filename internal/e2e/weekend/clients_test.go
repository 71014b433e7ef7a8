package weekend

import (
	"fmt"
	"math"
	"net"
	"strconv"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/firstreceived"
	"github.com/uniomq/unio/internal/testkit/clitest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/mqtt"
)

const readingFormat = `{"number":%d,"temp":21.5}`

func connect(t *testing.T, n *clitest.Node, o client.Options) *client.Client {
	t.Helper()
	nc, err := net.Dial("tcp", n.Address())
	if err != nil {
		t.Fatal(err)
	}
	c, err := client.Connect(t.Context(), nc, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// publishReadings publishes numbered readings, and waits until the edge has acknowledged all.
func publishReadings(t *testing.T, edge *clitest.Node, count int) {
	t.Helper()
	c := connect(t, edge, client.Options{
		Connect: mqtt.Connect{ClientID: "plant", CleanStart: true}, Inflight: 1000, Queue: 10_000,
	})
	var last *client.Delivery
	for number := range count {
		var err error
		last, err = c.Publish(t.Context(), &mqtt.Publish{
			Topic:   fmt.Append(nil, "sensors/", number%100),
			Payload: fmt.Appendf(nil, readingFormat, number), QoS: 1,
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	testenv.Receive(t, last.Done())
}

// subscriber is a client of the hub that needs 2 ms for each message.
type subscriber struct {
	count int
	// progress gets the tally after each thousandth reading, the last one, and a mistake.
	progress chan tally
	tally    tally // Only the goroutine of the client uses it.
}

// tally is what the subscriber has got.
type tally struct {
	next, repeats, undated int
	earliest, latest       int64 // These are dates of first reception, in milliseconds.
	mistake                error
}

func subscribe(t *testing.T, hub *clitest.Node, count int) *subscriber {
	t.Helper()
	s := &subscriber{count, make(chan tally, count/1000+2), tally{earliest: math.MaxInt64}}
	hello := mqtt.Connect{Version: mqtt.V5, ClientID: "historian"}
	hello.Properties.SetSessionExpiry(3600)
	c := connect(t, hub, client.Options{Connect: hello, OnPublish: s.take})
	_, err := c.Subscribe(t.Context(), &mqtt.Subscribe{
		Subscriptions: []mqtt.Subscription{{Filter: "sensors/#", Options: 1}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// take expects the next reading, or one that has come before.
func (s *subscriber) take(p *mqtt.Publish) {
	time.Sleep(2 * time.Millisecond)
	got := &s.tally
	var number int
	_, err := fmt.Sscanf(string(p.Payload), readingFormat, &number)
	switch {
	case got.mistake != nil:
	case err != nil || number > got.next:
		got.mistake = fmt.Errorf("got %s, want the number %d", p.Payload, got.next)
		s.progress <- *got
	case number < got.next:
		got.repeats++
	default:
		got.next++
		got.noteDate(p)
		if got.next%1000 == 0 || got.next == s.count {
			s.progress <- *got
		}
	}
}

func (got *tally) noteDate(p *mqtt.Publish) {
	for _, u := range p.Properties.User {
		if string(u.Name) == firstreceived.Property {
			date, _ := strconv.ParseInt(string(u.Value), 10, 64) // The caller refuses a 0.
			got.earliest, got.latest = min(got.earliest, date), max(got.latest, date)
			return
		}
	}
	got.undated++
}

// await waits until all readings have come, each for the first time in its order.
func (s *subscriber) await(t *testing.T) (got tally) {
	t.Helper()
	for got.next < s.count {
		got = testenv.Receive(t, s.progress)
		if got.mistake != nil {
			t.Fatal(got.mistake)
		}
	}
	return got
}
