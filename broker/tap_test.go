package broker_test

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// tap begins a Tap that ends with the test.
func tap(t testing.TB, b *broker.Broker, o broker.TapOptions) *broker.Tap {
	t.Helper()
	tap, err := b.Tap(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tap.Close)
	return tap
}

// noted returns what a Tap has noted, as text.
func noted(tap *broker.Tap) (all []string) {
	tap.Read(func(m *broker.Tapped) {
		all = append(all, fmt.Sprintf("%s %s %s %d %d %v %d", m.ClientID, m.Topic, m.Payload,
			m.Size, m.QoS, m.Retain, m.Messages))
	})
	return all
}

func TestATapNotesMessagesToItsTopics(t *testing.T) {
	t.Parallel()
	b, l := serve(t, broker.Options{})
	all := tap(t, b, broker.TapOptions{Payload: 3})
	some := tap(t, b, broker.TapOptions{Filter: "a/+"})
	b.Reconfigure(broker.Options{}) // the taps stay
	c, _ := connect(t, l, clean("c"))
	for _, name := range []string{"a", "a/b"} {
		c.send(&mqtt.Publish{Topic: []byte(name), Payload: []byte("12345"), Retain: true})
	}
	c.quiet()
	keep(t, b, "$SYS/x", "z")
	want := []string{"c a 123 5 0 true 1", "c a/b 123 5 0 true 1", " z x 1 0 true 1"}
	if got := noted(all); !slices.Equal(got, want) {
		t.Errorf("noted %q, want %q", got, want)
	}
	if got := noted(some); !slices.Equal(got, []string{"c a/b  5 0 true 1"}) {
		t.Errorf("below a: %q", got)
	}
	if got := noted(all); len(got) > 0 {
		t.Errorf("noted twice: %q", got)
	}
	all.Close()
	keep(t, b, "z")
	if got := noted(all); len(got) > 0 {
		t.Errorf("noted after the end: %q", got)
	}
}

func TestThereAreFewTaps(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	for range broker.MaxTaps {
		tap(t, b, broker.TapOptions{})
	}
	if _, err := b.Tap(broker.TapOptions{}); !errors.Is(err, broker.ErrTaps) {
		t.Errorf("the error is %v", err)
	}
	if _, err := b.Tap(broker.TapOptions{Filter: "a/#/b"}); err == nil {
		t.Error("an invalid filter is accepted")
	}
}

// TestATapNotesSomeOfManyMessages publishes 100,000 messages a second, and then few.
func TestATapNotesSomeOfManyMessages(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{})
		tap := tap(t, b, broker.TapOptions{})
		notes, sum := 0, 0
		read := func() {
			lost := tap.Read(func(m *broker.Tapped) {
				notes++
				sum += m.Messages
			})
			if lost > 0 {
				t.Errorf("%d messages were lost", lost)
			}
		}
		m := &store.Message{Topic: "a", Payload: []byte("x")}
		for range 20 {
			for range 10_000 {
				_ = b.Publish(m)
			}
			time.Sleep(time.Second / 10)
			read()
		}
		if math.Abs(float64(sum)-200_000) > 20_000 || notes > 2*broker.TapRate*3/2 {
			t.Errorf("%d notes stand for %d messages, want 200,000", notes, sum)
		}
		time.Sleep(time.Second / 10)
		read()
		notes, sum = 0, 0
		for range 10 {
			_ = b.Publish(m)
		}
		read()
		if notes != 10 || sum != 10 {
			t.Errorf("%d notes of 10 messages", notes)
		}
	})
}

func TestATapWithoutAReaderCountsWhatIsLost(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	tap := tap(t, b, broker.TapOptions{Payload: broker.MaxTapPayload})
	m := &store.Message{Topic: "a", Payload: make([]byte, broker.MaxTapPayload)}
	for range 100 {
		_ = b.Publish(m)
	}
	notes := 0
	lost := tap.Read(func(*broker.Tapped) { notes++ })
	if notes != 15 || lost == 0 || b.Stats().TapLost != int64(lost) {
		t.Errorf("%d notes, %d lost, %d in the Stats", notes, lost, b.Stats().TapLost)
	}
}

// BenchmarkTap publishes without a Tap, and with one that is read after each thousand messages.
func BenchmarkTap(b *testing.B) {
	for _, taps := range []int{0, 1} {
		b.Run(fmt.Sprint(taps), func(b *testing.B) {
			engine, _ := serve(b, broker.Options{})
			var all []*broker.Tap
			for range taps {
				all = append(all, tap(b, engine, broker.TapOptions{Payload: 512}))
			}
			m := &store.Message{Topic: "site7/dev000007/sensor/temp", Payload: make([]byte, 64)}
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				_ = engine.Publish(m)
				if i%1000 == 0 {
					for _, tap := range all {
						tap.Read(func(*broker.Tapped) {})
					}
				}
			}
		})
	}
}
