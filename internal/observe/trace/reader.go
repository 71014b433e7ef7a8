package trace

import (
	"context"
	"io"
	"time"
)

// Reading says how to read a trace. The zero Reading reads what is there, from the beginning.
type Reading struct {
	After uint64 // the number of the last record that is already known
	// Follow waits for more records until the trace ends.
	Follow bool
	// Behind, if it is not zero, is the number of records that the reader may be behind. A slower
	// reader loses the oldest of them, see Reader.Lost. It is for those who look at what happens
	// now.
	Behind int
	// HidePayload leaves out payloads even if they were recorded, and covers user properties and
	// correlation data.
	HidePayload bool
}

// lookInterval is the time after which a Reader that follows a trace looks for new records. So the
// broker does not have to wake readers.
const lookInterval = 50 * time.Millisecond

// A Reader reads the records of one trace. Only one goroutine may use it.
type Reader struct {
	t       *recording
	o       Reading
	at      cursor
	data    []byte // records that were found, and that Next has not returned yet
	parties []*Party
	lost    uint64
	search  filterSearch
}

// Read returns a Reader of a trace. The error is nil or ErrUnknown.
func (s *Traces) Read(id int, o Reading) (*Reader, error) {
	t, err := s.find(id)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return &Reader{t: t, o: o, at: t.pages.seek(o.After + 1)}, nil
}

// Lost returns how many records were skipped because the reader was too slow.
func (r *Reader) Lost() uint64 { return r.lost }

// Next returns the next record. After the last one the error is io.EOF. If the trace is deleted, it
// is ErrUnknown.
func (r *Reader) Next(ctx context.Context) (*Record, error) {
	for len(r.data) == 0 {
		done, err := r.look()
		switch {
		case err != nil:
			return nil, err
		case len(r.data) > 0:
		case done || !r.o.Follow:
			return nil, io.EOF
		default:
			if err := r.wait(ctx); err != nil {
				return nil, err
			}
		}
	}
	data, n := cut(r.data)
	r.data = r.data[n:]
	r.at.at += n
	record := decode(data, r.parties, r.o.HidePayload)
	if record.lacksSubscribers {
		record.Reason += r.search.hint(r.t, record.Topic)
	}
	record.Number = r.at.next
	r.at.next++
	return record, nil
}

// Waits reports whether Next would wait for a new record, or has none to return.
func (r *Reader) Waits() bool {
	if len(r.data) == 0 {
		_, _ = r.look() // Next will find the error, too
	}
	return len(r.data) == 0
}

// look gets the next records. done says that no more records will come after them.
func (r *Reader) look() (done bool, err error) {
	t := r.t
	t.mu.Lock()
	defer t.mu.Unlock()
	select {
	case <-t.deleted:
		return true, ErrUnknown
	default:
	}
	if last := t.pages.count; r.o.Behind > 0 && r.at.next+uint64(r.o.Behind) <= last {
		from := last - uint64(r.o.Behind) + 1
		r.lost += from - r.at.next
		r.at = t.pages.seek(from)
	}
	r.data, r.parties = t.pages.rest(&r.at), t.parties
	return t.end != "", nil
}

// wait waits until there may be new records.
func (r *Reader) wait(ctx context.Context) error {
	timer := time.NewTimer(lookInterval)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-r.t.ended:
	case <-r.t.deleted:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	return nil
}
