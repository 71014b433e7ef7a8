package trace_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/observe/trace"
	"github.com/uniomq/unio/mqtt"
)

// numbers reads records until the error end, and returns their numbers.
func numbers(t *testing.T, r *trace.Reader, end error) (all []uint64) {
	t.Helper()
	for {
		record, err := r.Next(t.Context())
		if errors.Is(err, end) {
			return all
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, record.Number)
	}
}

func TestAReaderGoesOnWhereItWas(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{})
	id := begin(t, traces, trace.Request{MaxPackets: 2000, Payload: trace.WholePayload})
	c := connect(t, at, anna("a"))
	for i := range 999 {
		// some pages have many records, and some only one
		c.ask(&mqtt.Publish{
			Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: make([]byte, (i%10/9)*100_000),
		}, 1)
	}
	for _, after := range []uint64{0, 1, 500, 1234, 1999, 2000, 5000} {
		r, err := traces.Read(id, trace.Reading{After: after, Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		got := numbers(t, r, io.EOF)
		if len(got) != 2000-int(min(after, 2000)) || len(got) > 0 && got[0] != after+1 {
			t.Errorf("after %d: %d records", after, len(got))
		}
	}
	info, err := traces.Get(id)
	if err != nil || info.End != trace.EndPackets || info.Packets != 2000 {
		t.Errorf("%+v, %v", info, err)
	}
	r, err := traces.Read(id, trace.Reading{Behind: 10})
	if err != nil {
		t.Fatal(err)
	}
	if got := numbers(t, r, io.EOF); got[0] != 1991 || r.Lost() != 1990 {
		t.Errorf("a slow reader begins with record %d, and has lost %d", got[0], r.Lost())
	}
}

func TestAReaderSeesWhatHappens(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{})
	c := connect(t, at, anna("a"))
	id := begin(t, traces, trace.Request{})
	in, out := io.Pipe()
	w := &flushed{Writer: out}
	done := make(chan error, 1)
	go func() {
		done <- traces.Write(t.Context(), w, id, trace.Text, trace.Reading{Follow: true})
	}()
	seen := ""
	for range 3 {
		c.ask(&mqtt.Pingreq{}, 1)
		for n := 0; n < 2; {
			buf := make([]byte, 1000)
			size, err := in.Read(buf)
			if err != nil {
				t.Fatal(err)
			}
			n += strings.Count(string(buf[:size]), "PING")
			seen += string(buf[:size])
		}
	}
	if err := traces.Stop(id); err != nil {
		t.Error(err)
	}
	if err := <-done; err != nil || strings.Count(seen, "\n") != 7 || w.n < 3 {
		t.Errorf("%v, and %d flushes, after\n%s", err, w.n, seen)
	}
}

// flushed counts the calls of Flush.
type flushed struct {
	io.Writer
	n int
}

func (f *flushed) Flush() error {
	f.n++
	return nil
}

func TestReadingEndsWithItsContextAndWithTheTrace(t *testing.T) {
	t.Parallel()
	traces, _ := serve(t, broker.Options{})
	id := begin(t, traces, trace.Request{})
	r, err := traces.Read(id, trace.Reading{Follow: true})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := r.Next(ctx); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := traces.Delete(id); err != nil {
		t.Error(err)
	}
	numbers(t, r, trace.ErrUnknown)
	_, read := traces.Read(id, trace.Reading{})
	_, got := traces.Get(id)
	for _, err := range []error{read, got, traces.Stop(id), traces.Delete(id)} {
		if !errors.Is(err, trace.ErrUnknown) {
			t.Errorf("a deleted trace: %v", err)
		}
	}
	if err := traces.Write(t.Context(), io.Discard, begin(t, traces, trace.Request{}), "gif",
		trace.Reading{}); !errors.Is(err, trace.ErrFormat) {
		t.Error(err)
	}
}

func TestATraceEndsAfterItsTimeAndIsDeletedADayLater(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		traces, end := idle(t)
		defer end()
		start := time.Now()
		id := begin(t, traces, trace.Request{})
		r, err := traces.Read(id, trace.Reading{Follow: true})
		if err != nil {
			t.Fatal(err)
		}
		numbers(t, r, io.EOF)
		info, err := traces.Get(id)
		if err != nil || info.End != trace.EndTime || time.Since(start) != 10*time.Minute ||
			!info.Ended.Equal(time.Now()) {
			t.Errorf("after %v: %+v, %v", time.Since(start), info, err)
		}
		<-time.After(time.Until(info.Deleted) - 1)
		if len(traces.List()) != 1 {
			t.Error("deleted too early")
		}
		<-time.After(1)
		synctest.Wait()
		if len(traces.List()) != 0 {
			t.Error("not deleted")
		}
	})
}

// idle returns the traces of a broker that nobody can connect to.
func idle(t *testing.T) (traces *trace.Traces, end func()) {
	t.Helper()
	b, err := broker.New(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	traces = trace.New(trace.Options{Broker: b})
	if _, err := traces.Begin(trace.Request{}); !errors.Is(err, trace.ErrClosed) {
		t.Errorf("before Start: %v", err)
	}
	if err := traces.Start(); err != nil {
		t.Fatal(err)
	}
	return traces, func() {
		if err := errors.Join(traces.Close(t.Context()), b.Shutdown(t.Context())); err != nil {
			t.Error(err)
		}
		if len(traces.List()) > 0 {
			t.Error("there are traces after the end")
		}
	}
}

func TestTracesHaveLimits(t *testing.T) {
	t.Parallel()
	traces, end := idle(t)
	defer end()
	for _, c := range []struct {
		field string
		r     trace.Request
	}{
		{"address", trace.Request{Address: "10.0.0.0/33"}},
		{"address", trace.Request{Address: "localhost"}},
		{"topic", trace.Request{Topic: "a/#/b"}},
		{"topic", trace.Request{Topic: "$share/g/a"}},
		{"max_seconds", trace.Request{MaxSeconds: -1}},
		{"max_seconds", trace.Request{MaxSeconds: trace.MostSeconds + 1}},
		{"max_bytes", trace.Request{MaxBytes: -1}},
		{"max_packets", trace.Request{MaxPackets: -1}},
		{"payload", trace.Request{Payload: -2}},
	} {
		_, err := traces.Begin(c.r)
		if e, ok := errors.AsType[*trace.RequestError](err); !ok || e.Field != c.field {
			t.Errorf("%+v: %v", c.r, err)
		}
	}
	for range broker.MaxTracers {
		begin(t, traces, trace.Request{})
	}
	if _, err := traces.Begin(trace.Request{}); !errors.Is(err, broker.ErrTracers) {
		t.Errorf("one more: %v", err)
	}

	p, err := traces.Prepare(&config.Config{MemoryLimit: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
	for _, info := range traces.List() {
		if err := traces.Delete(info.ID); err != nil {
			t.Error(err)
		}
	}
	if info, err := traces.Begin(trace.Request{}); err != nil || info.MaxBytes != 4<<20 {
		t.Errorf("with memory_limit: %+v, %v", info, err)
	}
}

func TestAllTracesTogetherHaveALimit(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{})
	p, err := traces.Prepare(&config.Config{MemoryLimit: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	p.Use()
	c := connect(t, at, anna("a"))
	var ids []int
	for range 3 {
		ids = append(ids, begin(t, traces, trace.Request{
			MaxBytes: 1 << 20, Payload: trace.WholePayload,
		}))
	}
	for range 5 {
		c.ask(&mqtt.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1, Payload: make([]byte, 1e5)}, 1)
	}
	for _, id := range ids {
		info, err := traces.Get(id)
		if err != nil || info.End != trace.EndMemory || info.Records < 3 {
			t.Errorf("%+v, %v", info, err)
		}
	}
	if _, err := traces.Begin(trace.Request{}); !errors.Is(err, trace.ErrNoRoom) {
		t.Error(err)
	}
	if err := traces.Delete(ids[0]); err != nil {
		t.Error(err)
	}
	begin(t, traces, trace.Request{})
}

func TestATraceEndsWhenItIsFull(t *testing.T) {
	t.Parallel()
	traces, at := serve(t, broker.Options{})
	c := connect(t, at, anna("a"))
	id := begin(t, traces, trace.Request{MaxBytes: 1000})
	for range 100 {
		c.ask(&mqtt.Pingreq{}, 1)
	}
	info, err := traces.Get(id)
	if err != nil || info.End != trace.EndSize || info.Bytes > 1000 || info.Bytes < 900 {
		t.Errorf("%+v, %v", info, err)
	}
	if n := strings.Count(written(t, traces, id, trace.Text, trace.Reading{}), "\n"); uint64(n) !=
		info.Records || n < 10 {
		t.Errorf("%d lines, and %d records", n, info.Records)
	}
}
