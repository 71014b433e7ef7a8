package faultynet_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/faultynet"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// connect returns both ends of a connection through a Way, and a channel that is closed when the
// Way carries nothing more.
func connect(t *testing.T, w *faultynet.Way) (from, to net.Conn, ended chan struct{}) {
	t.Helper()
	in, from := testenv.Loopback(t)
	to, out := testenv.Loopback(t)
	ended = make(chan struct{})
	go func() {
		w.Carry(out, in)
		close(ended)
	}()
	return from, to, ended
}

func TestWhatIsHeldArrivesLater(t *testing.T) {
	t.Parallel()
	var w faultynet.Way
	w.Set(faultynet.Weather{Held: true})
	from, to, ended := connect(t, &w)
	_, _ = io.WriteString(from, "hello")
	_ = from.Close()
	_ = to.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if n, err := to.Read(make([]byte, 1)); n != 0 || err == io.EOF {
		t.Errorf("got %d bytes and %v through a way that is held", n, err)
	}
	w.Set(faultynet.Weather{})
	_ = to.SetReadDeadline(time.Time{})
	if got, err := io.ReadAll(to); string(got) != "hello" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	<-ended
}

func TestASlowWayTakesItsTime(t *testing.T) {
	t.Parallel()
	var w faultynet.Way
	const delay = 30 * time.Millisecond
	w.Set(faultynet.Weather{Delay: delay, Rate: 1 << 30})
	from, to, _ := connect(t, &w)
	began := time.Now()
	_, _ = io.WriteString(from, "x")
	if _, err := io.ReadFull(to, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(began); took < delay {
		t.Errorf("a byte took %v, want %v at least", took, delay)
	}
}

func TestALossyWayEndsConnections(t *testing.T) {
	t.Parallel()
	var w faultynet.Way
	w.Set(faultynet.Weather{Breaks: 1})
	from, to, ended := connect(t, &w)
	_, _ = io.WriteString(from, "x")
	<-ended
	if got, _ := io.ReadAll(to); len(got) > 1 {
		t.Errorf("got %q", got)
	}
	if _, err := from.Read(make([]byte, 1)); err == nil {
		t.Error("the sender is not told")
	}
}

func TestTheSameSeedBreaksTheSamePieces(t *testing.T) {
	t.Parallel()
	// piecesUntilBreak returns how many pieces each of 10 connections carries.
	piecesUntilBreak := func(seed uint64) (counts [10]int) {
		var w faultynet.Way
		w.Seed(seed)
		w.Set(faultynet.Weather{Breaks: 5})
		for i := range counts {
			from, to, ended := connect(t, &w)
			for {
				_, _ = io.WriteString(from, "x") // the read reports the break
				if _, err := to.Read(make([]byte, 1)); err != nil {
					break
				}
				counts[i]++
			}
			<-ended
		}
		return counts
	}
	first, again, other := piecesUntilBreak(1), piecesUntilBreak(1), piecesUntilBreak(2)
	if first != again || first == other {
		t.Errorf("the seed 1 gives %v and %v, the seed 2 gives %v", first, again, other)
	}
}
