package integration

import (
	"context"
	"slices"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/memory"
)

// The log is compared with a list, while it is appended to, settled anywhere, closed and opened.
func TestALogHasWhatWasNotSettled(t *testing.T) {
	t.Parallel()
	onDisk, err := disk.Open(t.TempDir(), disk.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for name, s := range map[string]store.Store{"memory": memory.New(), "disk": onDisk} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, err := broker.New(broker.Options{Store: s})
			if err != nil {
				t.Fatal(err)
			}
			defer shutDown(t, b)
			random := testenv.Random(t)
			o := broker.LogOptions{ID: broker.LogIDs + "a", Filters: []string{"in/#", "+/x"}}
			l := openLog(t, b, o)
			var want []store.Delivery
			var size broker.LogSize
			publish := func() {
				m := &store.Message{
					Topic: "in/x", Payload: make([]byte, random.IntN(4)<<15), QoS: 1,
				}
				if err := b.PublishAndWait(t.Context(), m); err != nil {
					t.Fatal(err)
				}
				size.Newest++
				size.Messages++
				size.Bytes += m.Size()
				want = append(want, store.Delivery{Ordinal: size.Newest, Message: m})
			}
			for range 150 {
				switch step := random.IntN(10); {
				case step == 0:
					l.Close(false)
					publish()
					l = openLog(t, b, o)
				case step < 4 && len(want) > 0:
					i := random.IntN(len(want))
					settleInLog(t, l, want[i:i+1])
					size.Messages, size.Bytes = size.Messages-1, size.Bytes-want[i].Message.Size()
					want = slices.Delete(want, i, i+1)
				default:
					publish()
				}
				if got := l.Size(); got != size {
					t.Fatalf("the size is %+v, want %+v", got, size)
				}
				checkSpan(t, l, want, store.Span{
					After: random.Uint64N(size.Newest + 1), To: random.Uint64N(size.Newest*2 + 1),
					Reverse: random.IntN(2) == 0,
				})
			}
		})
	}
}

func checkSpan(t *testing.T, l *broker.Log, all []store.Delivery, span store.Span) {
	t.Helper()
	want := slices.DeleteFunc(slices.Clone(all), func(d store.Delivery) bool {
		return d.Ordinal <= span.After || d.Ordinal > span.To
	})
	if span.Reverse {
		slices.Reverse(want)
	}
	same := func(a, b store.Delivery) bool {
		return a.Ordinal == b.Ordinal && len(a.Message.Payload) == len(b.Message.Payload)
	}
	if got := readLog(t, l, span); !slices.EqualFunc(got, want, same) {
		t.Fatalf("%+v has %d messages, want %d", span, len(got), len(want))
	}
}

// readLog returns all messages of a span, from reads of three at a time.
func readLog(t *testing.T, l *broker.Log, span store.Span) (all []store.Delivery) {
	t.Helper()
	for {
		part, err := l.Read(span, make([]store.Delivery, 0, 3))
		if err != nil {
			t.Fatal(err)
		}
		if len(part) == 0 {
			return all
		}
		all = append(all, part...)
		last := part[len(part)-1].Ordinal
		if span.Reverse {
			span.To = last - 1
		} else {
			span.After = last
		}
	}
}

func openLog(t *testing.T, b *broker.Broker, o broker.LogOptions) *broker.Log {
	t.Helper()
	l, err := broker.OpenLog(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func settleInLog(t *testing.T, l *broker.Log, all []store.Delivery) {
	t.Helper()
	done := make(chan error, 1)
	if err := l.Commit(broker.Unit{Settle: all}, func(err error) { done <- err }); err != nil {
		t.Fatal(err)
	}
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func shutDown(t *testing.T, b *broker.Broker) {
	t.Helper()
	if err := b.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
}
