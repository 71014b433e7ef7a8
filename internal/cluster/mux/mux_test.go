package mux

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// pair is both sides of a connection that buffers nothing.
type pair struct {
	t         *testing.T
	near, far *Session
	accepted  chan *Stream
}

func withPair(t *testing.T, test func(*testing.T, *pair)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		defer a.Close()
		p := &pair{t, New(a), New(b), make(chan *Stream, 1)}
		go func() { _ = p.near.Run(nil) }()
		go func() { _ = p.far.Run(func(_ []byte, st *Stream) { p.accepted <- st }) }()
		test(t, p)
	})
}

func (p *pair) open() (near, far *Stream) {
	near, err := p.near.Open(nil)
	if err != nil {
		p.t.Fatal(err)
	}
	return near, <-p.accepted
}

func TestManyStreamsArriveWholeBesideAStalledOne(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		stalled, _ := p.open()
		_ = stalled.SetDeadline(time.Now().Add(time.Minute))
		var all sync.WaitGroup
		all.Go(func() {
			n, err := stalled.Write(make([]byte, 2*window))
			if n != window || !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the stalled stream took %d bytes: %v", n, err)
			}
		})
		for i := range 100 {
			from, to := p.open()
			if i%2 == 1 {
				from, to = to, from
			}
			source := rand.NewChaCha8([32]byte{byte(i)})
			want := make([]byte, rand.New(source).IntN(5*window))
			_, _ = source.Read(want)
			all.Go(func() {
				defer from.Close()
				for part := range slices.Chunk(want, 100<<(i%12)) {
					_, _ = from.Write(part[from.Offer(part):])
				}
			})
			all.Go(func() {
				defer to.Close()
				_ = to.SetDeadline(time.Now().Add(heartbeatInterval / 2))
				if got, err := io.ReadAll(to); err != nil || !bytes.Equal(got, want) {
					t.Errorf("stream %d differs: %d of %d bytes, %v", i, len(got), len(want), err)
				}
			})
		}
		all.Wait()
		synctest.Wait()
		if near, far := len(p.near.streams), len(p.far.streams); near != 1 || far != 1 {
			t.Errorf("%d and %d streams are left, want the stalled one", near, far)
		}
	})
}

func TestEachEventResumesAParkedReader(t *testing.T) {
	for want, event := range map[error]func(near, far *Stream){
		nil:                    func(_, far *Stream) { far.Offer([]byte{1}) },
		io.EOF:                 func(_, far *Stream) { _ = far.Close() },
		net.ErrClosed:          func(near, _ *Stream) { _ = near.Close() },
		ErrBroken:              func(_, far *Stream) { _ = far.session.conn.Close() },
		ErrSentAway:            func(_, far *Stream) { far.SendAway() },
		ErrStopped:             func(_, far *Stream) { far.session.Stop(context.Background()) },
		os.ErrDeadlineExceeded: func(near, _ *Stream) { _ = near.SetDeadline(time.Unix(1, 0)) },
	} {
		withPair(t, func(t *testing.T, p *pair) {
			near, far := p.open()
			resumed := make(chan struct{})
			if !near.Park(func() { close(resumed) }) {
				t.Fatal("an idle stream is not parked")
			}
			time.Sleep(2 * readTimeout)
			event(near, far)
			testenv.Receive(t, resumed)
			if _, err := near.Read(make([]byte, 1)); !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

func TestAWriteDoesNotCostTheLastBytesOfTheOtherSide(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		near, far := p.open()
		near.Offer([]byte("last"))
		_ = near.Close()
		_, failed := far.Write(make([]byte, 2*window))
		if got, err := io.ReadAll(far); string(got) != "last" || err != nil || failed != nil {
			t.Errorf("read %q, %v after a write with %v", got, err, failed)
		}
	})
}

func TestAStalledConnectionBoundsItsQueueAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, _ := net.Pipe()
		s, taken := New(a), 0
		for range 100 {
			st, _ := s.Open(nil)
			taken += st.Offer(make([]byte, window))
		}
		st, _ := s.Open(nil)
		if small := st.Offer([]byte{1}); taken != maxQueued || small != 1 {
			t.Errorf("took %d bytes of large writes and %d of a small one", taken, small)
		}
		if err := s.Run(nil); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("ended with %v", err)
		}
		if _, err := s.Open(nil); !errors.Is(err, ErrBroken) {
			t.Errorf("Open afterwards: %v", err)
		}
	})
}

func TestWrongFramesEndTheSession(t *testing.T) {
	const open = "O\x01\x00"
	full := "D\x01\x80\x80\x04" + strings.Repeat(" ", window)
	for frames, want := range map[string]string{
		"?\x01\x00": "unexpected frame", open + open: "unexpected frame",
		"O\x01\xff\xff\xff\x7f": "unexpected frame", open + "D\x01\xff\xff\x7f": "unexpected frame",
		open + full + "D\x01\x01x": "exceeded its credit",
	} {
		a, b := net.Pipe()
		go func() { _, _ = io.WriteString(b, frames) }()
		if err := New(a).Run(func([]byte, *Stream) {}); !strings.Contains(err.Error(), want) {
			t.Errorf("%.20q: got %v, want %s", frames, err, want)
		}
	}
}

func TestTheFramesKeepTheirFormat(t *testing.T) {
	s := New(nil)
	st, _ := s.Open([]byte("{}"))
	st.Offer([]byte("data"))
	_ = st.receive(make([]byte, window))
	_, _ = st.Read(make([]byte, window))
	_ = st.Close()
	s.sendControl(frameBeat, 0, 0)
	ordinary := fmt.Sprintf("%q", s.queue)
	st, _ = s.Open(nil)
	s.queue = nil
	st.SendAway()
	s.sendControl(frameStop, 0, 0)
	golden.Level(t, "streams", []string{ordinary, fmt.Sprintf("%q", s.queue)})
}

func TestAConnectionCarriesMoreStreamsThanThereArePorts(t *testing.T) {
	withPair(t, func(t *testing.T, p *pair) {
		from, to := p.open()
		for range 1 << 16 {
			p.open()
		}
		got := make([]byte, 1)
		from.Offer([]byte("x"))
		if _, err := to.Read(got); err != nil || got[0] != 'x' {
			t.Errorf("the first stream brings %q, %v", got, err)
		}
	})
}
