package broker_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

var logPublisher = mqtt.Connect{Version: mqtt.V5, ClientID: "p", CleanStart: true}

func openLog(t *testing.T, b *broker.Broker, o broker.LogOptions) *broker.Log {
	t.Helper()
	o.ID = broker.LogIDs + o.ID
	l, err := broker.OpenLog(t.Context(), b, o)
	if err != nil {
		t.Fatal(err)
	}
	return l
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

func topicsInLog(t *testing.T, l *broker.Log) string {
	t.Helper()
	var names []string
	for _, d := range readLog(t, l, store.Span{To: math.MaxUint64}) {
		names = append(names, d.Message.Topic)
	}
	return strings.Join(names, " ")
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

func TestClosedPartitionsDivideTheTopics(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{
		Limits: broker.Limits{AllowDuplicates: true, MaxQueuedMessages: 2},
	})
	partition := func(n int) *broker.Log {
		return openLog(t, b, broker.LogOptions{
			ID: fmt.Sprint(n), Filters: []string{"#", "+"}, Partition: n, Partitions: 2,
		})
	}
	partition(0).Close(false)
	partition(1).Close(false)
	for name := range strings.FieldsSeq("a b c d e f g") {
		if err := b.Publish(&store.Message{Topic: name}); err != nil {
			t.Fatal(err)
		}
	}
	// The partition of a topic is a stored format.
	for n, want := range []string{"d e f g", "a b c"} {
		if got := topicsInLog(t, partition(n)); got != want {
			t.Errorf("partition %d has %q, want %q", n, got, want)
		}
	}
}

func TestAClosedLogOfATenantGetsWhatTheTenantsFiltersMatch(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	open := func(ofTenant bool) *broker.Log {
		return openLog(t, b, broker.LogOptions{
			ID: fmt.Sprint(ofTenant), Filters: []string{"$tenant/t/#", "$tenant/t/$aws/b"},
			OfTenant: ofTenant,
		})
	}
	open(true).Close(false)
	open(false).Close(false)
	const all = "$tenant/t/a $tenant/t/$aws/a $tenant/t/$aws/b"
	for name := range strings.FieldsSeq(all) {
		if err := b.Publish(&store.Message{Topic: name}); err != nil {
			t.Fatal(err)
		}
	}
	for ofTenant, want := range map[bool]string{true: "$tenant/t/a $tenant/t/$aws/b", false: all} {
		if got := topicsInLog(t, open(ofTenant)); got != want {
			t.Errorf("with OfTenant %t the log has %q, want %q", ofTenant, got, want)
		}
	}
}

// publishTo publishes a message at QoS 1, and returns the reason code of its acknowledgement.
func publishTo(c *client, topic string) mqtt.ReasonCode {
	c.send(&mqtt.Publish{Topic: []byte(topic), QoS: 1, PacketID: 1})
	return c.read().(*mqtt.Ack).Reason
}

func TestAFullStoreRefusesOrDropsForALog(t *testing.T) {
	t.Parallel()
	dropped := make(chan string, 10)
	b, listener := serve(t, broker.Options{Events: broker.Events{
		Dropped: func(id string, _ broker.DropCause, topic string) { dropped <- id + " " + topic },
	}})
	c, _ := connect(t, listener, logPublisher)
	refuses := openLog(t, b, broker.LogOptions{ID: "r", Filters: []string{"r"}})
	drops := openLog(t, b,
		broker.LogOptions{ID: "d", Filters: []string{"d"}, DropOnFullStore: true})
	b.SetShort(true)
	c.send(&mqtt.Publish{Topic: []byte("r")})
	if got := publishTo(c, "d"); got != mqtt.Success {
		t.Errorf("a log that drops: %v", got)
	}
	if got := publishTo(c, "r"); got != mqtt.QuotaExceeded {
		t.Errorf("a log that refuses: %v", got)
	}
	for _, want := range []string{broker.LogIDs + "r r", broker.LogIDs + "d d", "p r"} {
		if got := testenv.Receive(t, dropped); got != want {
			t.Errorf("dropped %q, want %q", got, want)
		}
	}
	if r, d := refuses.Size(), drops.Size(); r.Messages+d.Messages != 0 {
		t.Errorf("the logs have %+v and %+v", r, d)
	}
}

func TestAFullLogRefusesUntilAnyMessageIsSettled(t *testing.T) {
	t.Parallel()
	b, listener := serve(t, broker.Options{})
	c, _ := connect(t, listener, logPublisher)
	l := openLog(t, b, broker.LogOptions{
		ID: "a", Filters: []string{"#"}, MaxMessages: 3,
		Exempt: func(m *store.Message) bool { return m.Topic == "exempt" },
	})
	expect := func(topic string, want mqtt.ReasonCode) {
		t.Helper()
		if got := publishTo(c, topic); got != want {
			t.Fatalf("%s: %v, want %v", topic, got, want)
		}
	}
	for _, topic := range []string{"a", "b", "c", "exempt"} {
		expect(topic, mqtt.Success)
	}
	c.send(&mqtt.Publish{Topic: []byte("dropped")})
	expect("refused", mqtt.QuotaExceeded)
	settleInLog(t, l, readLog(t, l, store.Span{After: 2, To: 4}))
	expect("d", mqtt.Success)
	expect("refused", mqtt.QuotaExceeded)
	if got := topicsInLog(t, l); got != "a b d" {
		t.Errorf("the log has %q", got)
	}
}

func TestAFullLogDoesNotStopSys(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	l := openLog(t, b, broker.LogOptions{ID: "a", Filters: []string{"$SYS/#"}, MaxMessages: 1})
	for _, name := range []string{"$SYS/a", "$SYS/b"} {
		inject(t, b, &store.Message{Topic: name, QoS: 1})
	}
	if got := topicsInLog(t, l); got != "$SYS/a" {
		t.Errorf("the log has %q", got)
	}
}

func TestAwaitEndsWithAMessageOrTheLog(t *testing.T) {
	t.Parallel()
	b, _ := serve(t, broker.Options{})
	l := openLog(t, b, broker.LogOptions{ID: "a", Filters: []string{"#"}})
	first, second := make(chan error, 1), make(chan error, 1)
	go func() { first <- l.Await(t.Context(), 0) }()
	go func() { second <- l.Await(t.Context(), 1) }()
	if err := b.Publish(&store.Message{Topic: "a"}); err != nil {
		t.Fatal(err)
	}
	if err := testenv.Receive(t, first); err != nil {
		t.Errorf("after a message: %v", err)
	}
	l.Close(true)
	if err := testenv.Receive(t, second); !errors.Is(err, broker.ErrMailboxClosed) {
		t.Errorf("after Close: %v", err)
	}
	if _, err := l.Read(store.Span{To: 1}, nil); !errors.Is(err, broker.ErrMailboxClosed) {
		t.Errorf("Read after Close: %v", err)
	}
}
