package websocket

import (
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

// BenchmarkDecode/64B measures one frame in a read, in place.
func BenchmarkDecode(b *testing.B) {
	for _, bc := range []struct {
		name string
		size int
	}{{"64B", 64}, {"16KiB", 16 << 10}} {
		b.Run(bc.name, func(b *testing.B) {
			stream := []byte(clientFrame(fin|opBinary, strings.Repeat("x", bc.size)))
			p := make([]byte, len(stream))
			d := decoder{max: testMax}
			b.ReportAllocs()
			b.SetBytes(int64(bc.size))
			for b.Loop() {
				copy(p, stream)
				if d.decode(p) != bc.size {
					b.Fatal(d.err)
				}
			}
		})
	}
}

// BenchmarkTryWrite measures one message to a socket that takes it.
func BenchmarkTryWrite(b *testing.B) {
	c, _, _ := newFake()
	p := packet(make([]byte, 62))
	sock := discard{}
	b.ReportAllocs()
	for b.Loop() {
		if _, err := c.TryWrite(sock, p); err != nil {
			b.Fatal(err)
		}
	}
}

type discard struct{}

func (discard) Write(p []byte) (int, error) { return len(p), nil }

// BenchmarkIdleConnections measures the memory of 1000 idle connections, each of which has sent a
// message and received it back. It reports the heap in bytes per connection, first that of the
// sockets of both ends alone, and the stacks of waiting goroutines.
func BenchmarkIdleConnections(b *testing.B) {
	const n = 1000
	for b.Loop() {
		sockets := measure(b, func(hold func(io.Closer)) { idleSockets(b, n, hold) })
		upgraded := measure(b, func(hold func(io.Closer)) { idleConns(b, n, hold) })
		b.ReportMetric(float64(sockets.HeapAlloc)/n, "sockets-heap-B/conn")
		b.ReportMetric(float64(int64(upgraded.HeapAlloc)-int64(sockets.HeapAlloc))/n,
			"websocket-heap-B/conn")
		b.ReportMetric(float64(upgraded.StackInuse)/n, "parked-stack-B/conn")
	}
}

// measure returns the memory that do allocates and keeps.
func measure(b *testing.B, do func(hold func(io.Closer))) (held runtime.MemStats) {
	b.Helper()
	var before, after runtime.MemStats
	holding := make([]io.Closer, 0, 10_000)
	settle(&before)
	do(func(c io.Closer) { holding = append(holding, c) })
	settle(&after)
	for _, c := range slices.Backward(holding) {
		_ = c.Close()
	}
	held.HeapAlloc = after.HeapAlloc - before.HeapAlloc
	held.StackInuse = after.StackInuse - before.StackInuse
	return held
}

// settle runs the garbage collector three times, because pools and finalizers keep memory for
// longer.
func settle(m *runtime.MemStats) {
	for range 3 {
		runtime.GC()
	}
	runtime.ReadMemStats(m)
}

func idleSockets(b *testing.B, n int, hold func(io.Closer)) {
	b.Helper()
	l := testenv.Listen(b)
	defer l.Close()
	for range n {
		client := testenv.Dial(b, l.Addr().String())
		hold(client)
		ours, err := l.Accept()
		if err != nil {
			b.Fatal(err)
		}
		hold(ours)
	}
}

func idleConns(b *testing.B, n int, hold func(io.Closer)) {
	b.Helper()
	inner := testenv.Listen(b)
	l, err := New(inner, Options{})
	if err != nil {
		b.Fatal(err)
	}
	hold(l)
	var parked sync.WaitGroup
	hold(closer(parked.Wait))
	hello := clientFrame(fin|opBinary, "\x30\x05hello")
	answer := make([]byte, 1000)
	for range n {
		client := testenv.Dial(b, inner.Addr().String())
		hold(client)
		if _, err := io.WriteString(client, request()+hello); err != nil {
			b.Fatal(err)
		}
		nc, err := l.Accept()
		if err != nil {
			b.Fatal(err)
		}
		parked.Go(func() { _ = echoParked(nc.(*Conn)); _ = nc.Close() })
		for got := 0; !strings.HasSuffix(string(answer[:got]), "\x05hello"); {
			m, err := client.Read(answer[got:])
			if err != nil {
				b.Fatal(err)
			}
			got += m
		}
	}
}

type closer func()

func (c closer) Close() error { c(); return nil }
