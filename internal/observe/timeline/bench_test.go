package timeline

import (
	"fmt"
	"io"
	"testing"

	"github.com/uniomq/unio/broker"
)

// TestWhatRepeatsAllocatesNothing protects the event loops, where a slow client may cause as many
// drops as there are messages.
func TestWhatRepeatsAllocatesNothing(t *testing.T) {
	e, c := New().Observe(find, why), client("a")
	topic := []byte("plant/7/temperature/celsius/average/long")
	for what, call := range map[string]func(){
		"dropped": func() { e.Dropped("a", broker.DropBufferFull, "x") },
		"denied": func() {
			e.Denied(broker.Access{Client: c, Action: broker.ActionPublish, Topic: topic})
		},
		"subscribed": func() { e.Subscribed(c, "x", 1) },
	} {
		if n := testing.AllocsPerRun(1000, call); n != 0 {
			t.Errorf("%s: %v allocations", what, n)
		}
	}
	// one for the description of the client, which both events share, and one for the reason
	n := testing.AllocsPerRun(10_000, func() {
		e.Connected(c)
		e.Disconnected(c, io.EOF)
	})
	if n > 2 {
		t.Errorf("a connection: %v allocations", n)
	}
}

func BenchmarkAdd(b *testing.B) {
	clients := make([]*broker.Client, 100_000)
	for i := range clients {
		clients[i] = client(fmt.Sprint("client-", i))
	}
	e := New().Observe(find, why)
	i := 0
	for _, bench := range []struct {
		name string
		call func(*broker.Client)
	}{
		{"connected", e.Connected},
		{"disconnected", func(c *broker.Client) { e.Disconnected(c, io.EOF) }},
		{"dropped", func(c *broker.Client) { e.Dropped(c.ID, broker.DropQueueFull, "x") }},
		{"dropped-again", func(*broker.Client) { e.Dropped("slow", broker.DropQueueFull, "x") }},
	} {
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				i++
				bench.call(clients[i%len(clients)])
			}
		})
	}
}

func BenchmarkEvents(b *testing.B) {
	tl := New()
	e := tl.Observe(find, why)
	for i := range maxEvents {
		e.Connected(client(fmt.Sprint("client-", i)))
	}
	for name, f := range map[string]Filter{
		"newest": {}, "one-client": {Client: "client-7"}, "none": {Cause: "none"},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				tl.Events(f, 100)
			}
		})
	}
}
