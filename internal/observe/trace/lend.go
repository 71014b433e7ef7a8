package trace

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// A trace of a cluster is on the machine where somebody has begun it. The others record for it, and
// give away what they have at once: see Lend and Take.

// A Lot has records that one machine has made for the trace of another.
type Lot struct {
	// Parties are those that the machine has seen since the last Lot, and First is the index of the
	// first of them. In the first Lot it is 0.
	First   int         `json:"first"`
	Parties []LentParty `json:"parties,omitempty"`
	Records []byte      `json:"records,omitempty"` // as in pages
}

// LentParty is a Party with its connection.
type LentParty struct {
	Party
	Stream uint32 `json:"stream"`
}

// lentMemory is how many bytes of records may wait for the other machine.
const lentMemory = 16 << 20

// errBehind is the error of Lend if the other machine takes too long.
var errBehind = errors.New("the node with the trace is too slow")

// A Loan asks another machine to record for a trace.
type Loan struct {
	Request
	// KnowsRoutes says that the machine with the trace can show an EventRouted. One of release
	// 0.6.0 cannot.
	KnowsRoutes bool `json:"knows_routes,omitempty"`
}

// Lend records what another machine asks for, until ctx ends. say gets it, at first an empty Lot
// that tells that the recording has begun. The error is that of say, or as for Begin.
func (s *Traces) Lend(ctx context.Context, loan Loan, say func(*Lot) error) error {
	r := loan.Request
	r.MaxBytes, r.MaxPackets = lentMemory, 0
	if err := r.setDefaults(); err != nil {
		return err
	}
	s.mu.Lock()
	open := s.open
	s.mu.Unlock()
	if !open {
		return ErrClosed
	}
	t := newRecording(0, r, s)
	tracer := t.tracer()
	if !loan.KnowsRoutes {
		tracer.Routed = nil
	}
	stop, err := s.o.Broker.Trace(tracer)
	if err != nil {
		return err
	}
	defer t.clear()
	defer t.finish(EndStopped)
	defer stop()
	if err := say(&Lot{}); err != nil {
		return err
	}
	at, known := cursor{next: 1}, 0
	timer := time.NewTicker(lookInterval)
	defer timer.Stop()
	for {
		lot := t.lend(&at, &known)
		if lot == nil {
			return errBehind
		}
		if len(lot.Records) > 0 {
			if err := say(lot); err != nil {
				return err
			}
			continue
		}
		select {
		case <-timer.C:
		case <-ctx.Done():
			return nil
		case <-s.closing:
			return nil
		}
	}
}

// lend returns the next records, and frees the memory of those before. It returns nil if the
// recording has ended because there was no room.
func (t *recording) lend(at *cursor, known *int) *Lot {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.end != "" {
		return nil
	}
	t.pages.free(t.memory, at)
	lot := &Lot{First: *known, Records: t.pages.rest(at)}
	at.at += len(lot.Records)
	if len(lot.Records) == 0 {
		return lot
	}
	for _, p := range t.parties[*known:] {
		lot.Parties = append(lot.Parties, LentParty{*p, p.stream})
	}
	*known = len(t.parties)
	return lot
}

// free forgets the pages before a cursor. Nobody else may read them.
func (p *pages) free(m *memory, c *cursor) {
	if c.page == 0 {
		return
	}
	for _, old := range p.all[:c.page] {
		p.used -= int64(len(old.data))
		p.held -= cap(old.data)
		m.used.Add(-int64(cap(old.data)))
	}
	p.all, c.page = slices.Clone(p.all[c.page:]), 0
}

// Take adds what another machine has recorded to a trace. from names the machine. The error is
// ErrUnknown after the end of the trace.
func (s *Traces) Take(id int, from string, lot *Lot) error {
	t, err := s.find(id)
	if err != nil {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.end != "" {
		return ErrUnknown
	}
	if lot.First == 0 {
		delete(t.lent, from) // a new recording: the connection was lost, or the machine is new
	}
	if t.lent == nil {
		t.lent = make(map[string][]uint32)
	}
	places := t.lent[from]
	if len(places) != lot.First {
		return errBehind
	}
	for i := range lot.Parties {
		p := &lot.Parties[i]
		party := p.Party
		if int(p.Stream) < len(places) {
			party.stream = t.parties[places[p.Stream]].stream
		} else {
			party.stream = uint32(len(t.parties))
		}
		places = append(places, t.join(&party))
	}
	t.lent[from] = places
	for data := lot.Records; len(data) > lengthSize; {
		size := int(binary.LittleEndian.Uint32(data))
		if size < headerSize || size > len(data)-lengthSize {
			return errors.New("the other node sends no records")
		}
		record := data[lengthSize : lengthSize+size]
		data = data[lengthSize+size:]
		if h, body := decodeHeader(record); int(h.party) < len(places) {
			h.party = places[h.party]
			if !t.put(h, body) {
				return ErrUnknown
			}
			t.countPacket(h)
		}
	}
	return nil
}

// Ended returns a channel that is closed when a trace has ended.
func (s *Traces) Ended(id int) <-chan struct{} {
	t, err := s.find(id)
	if err != nil {
		closed := make(chan struct{})
		close(closed)
		return closed
	}
	return t.ended
}

// Skip makes the next trace have an ID above last, which a trace of another machine has.
func (s *Traces) Skip(last int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last = max(s.last, last)
}
