package mode

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/uniomq/unio/internal/lib/format"
)

// A Table is stored as a log of segments. Each Save writes one segment with the keys that have
// changed, so its cost does not depend on the number of keys. When more than half of the log is
// obsolete, Save also moves the live records of the oldest segments into the new one, and deletes
// these segments.

// Version is that of segments and of results.
const Version = format.FlowState

// A Segment is a value in a store.
type Segment struct {
	Name string
	Data []byte
}

// journal knows what the store has of a Table. It measures records by entry.size.
type journal struct {
	fingerprint  string
	newName      func(number uint64) string
	segments     []segment // oldest first
	lastNumber   uint64
	storedBytes  int64
	unsaved      []*entry
	unsavedBytes int64
	mustSave     bool     // Save has work even if no entry has changed.
	obsolete     []string // the names of segments that the next Save deletes
	freeNames    []string
}

type segment struct {
	name    string
	number  uint64
	bytes   int64
	entries []*entry // that had a record in it; they may have a later one now
}

const (
	// slackBytes is how much of the log may be obsolete in any case.
	slackBytes   = 32 << 10
	maxFreeNames = 64
)

// The flags of a record.
const (
	flagSilent = 1 << iota
	flagThrottled
	flagRemoved
)

func (j *journal) touch(e *entry) {
	if !e.isUnsaved {
		e.isUnsaved = true
		j.unsaved = append(j.unsaved, e)
		j.unsavedBytes += e.size()
	}
}

// HasUnsaved reports whether the Table differs from what was saved.
func (t *Table) HasUnsaved() bool {
	return len(t.journal.unsaved) > 0 || t.journal.mustSave || t.mustSavePause()
}

// Save returns a segment to put, and the names of segments to delete. The store must do both at
// once, and before anything from a later Save. The Table must be from Load.
func (t *Table) Save() (put Segment, deleted []string) {
	j, clock := &t.journal, t.savePause()
	j.lastNumber++
	next := segment{name: j.takeName(), number: j.lastNumber, bytes: entryOverhead}
	next.entries = make([]*entry, 0, len(j.unsaved))
	data := binary.AppendUvarint(make([]byte, 0, 64+j.unsavedBytes/3), uint64(Version))
	data = appendBytes(data, j.fingerprint)
	data = appendTime(binary.AppendUvarint(data, next.number), clock)
	for _, e := range j.unsaved {
		e.isUnsaved = false
		if !e.isRemoved || e.segment != 0 {
			data = next.appendRecord(data, e)
		}
	}
	data = j.compact(data, &next, t.bytes)
	j.segments, j.storedBytes = append(j.segments, next), j.storedBytes+next.bytes
	clear(j.unsaved)
	j.unsaved, j.unsavedBytes, j.mustSave = j.unsaved[:0], 0, false
	deleted, j.obsolete = j.obsolete, nil
	reused := min(len(deleted), maxFreeNames-len(j.freeNames))
	j.freeNames = append(j.freeNames, deleted[:reused]...)
	return Segment{Name: next.name, Data: data}, deleted
}

func (j *journal) takeName() string {
	last := len(j.freeNames) - 1
	if last < 0 {
		return j.newName(j.lastNumber)
	}
	name := j.freeNames[last]
	j.freeNames = j.freeNames[:last]
	return name
}

// compact appends the live records of old segments to the next one. It moves at most four times
// what has changed, so one Save is never much larger than the others.
func (j *journal) compact(data []byte, next *segment, liveBytes int64) []byte {
	limit := 5*next.bytes + slackBytes
	for len(j.segments) > 0 && j.storedBytes > 2*liveBytes+slackBytes {
		oldest := &j.segments[0]
		for ; len(oldest.entries) > 0; oldest.entries = oldest.entries[1:] {
			if e := oldest.entries[0]; e.segment == oldest.number && !e.isRemoved {
				if next.bytes > limit {
					return data
				}
				data = next.appendRecord(data, e)
			}
		}
		j.storedBytes -= oldest.bytes
		j.obsolete = append(j.obsolete, oldest.name)
		*oldest = segment{}
		j.segments = j.segments[1:]
	}
	return data
}

func (s *segment) appendRecord(dst []byte, e *entry) []byte {
	s.add(e)
	flags := flagIf(e.isSilent, flagSilent) | flagIf(e.isThrottled, flagThrottled) |
		flagIf(e.isRemoved, flagRemoved)
	dst = binary.AppendUvarint(appendBytes(dst, e.key), flags)
	dst = appendTime(appendTime(dst, e.lastSeen), e.since)
	return appendBytes(appendBytes(dst, e.state), e.held)
}

func (s *segment) add(e *entry) {
	e.segment = s.number
	s.bytes += e.size()
	if !e.isRemoved {
		s.entries = append(s.entries, e)
	}
}

// Stored is what a store has of a Table.
type Stored struct {
	Segments []Segment
	// Fingerprint stands for all that the state depends on. The state from segments with another
	// one is discarded.
	Fingerprint string
	// NewName returns a different name of a segment for each number.
	NewName func(number uint64) string
}

// A header is the start of a segment.
type header struct {
	name, fingerprint string
	number            uint64
	clock             int64
	records           scanner
}

var errDamaged = errors.New("it is damaged or cut short; restore it from a backup")

func readHeader(from Segment) (header, error) {
	s := scanner{rest: from.Data}
	if err := Version.Reads(int(min(s.uvarint(), 1<<30))); err != nil {
		return header{}, err
	}
	h := header{
		name: from.Name, fingerprint: string(s.bytes()), number: s.uvarint(), clock: s.time(),
	}
	if s.damaged {
		return header{}, errDamaged
	}
	h.records = s
	return h, nil
}

// Load returns the Table that was saved, and how many keys it has discarded. isNew says that the
// store has had no state with this fingerprint.
func Load(s Settings, from Stored) (t *Table, discarded int, isNew bool, _ error) {
	headers := make([]header, len(from.Segments))
	for i, one := range from.Segments {
		h, err := readHeader(one)
		if err != nil {
			return nil, 0, false, fmt.Errorf("%s: %w", one.Name, err)
		}
		headers[i] = h
	}
	slices.SortFunc(headers, func(a, b header) int { return cmp.Compare(a.number, b.number) })
	t = New(s)
	other := New(Settings{})
	j := &t.journal
	j.fingerprint, j.newName = from.Fingerprint, from.NewName
	for _, h := range headers {
		into := t
		if h.fingerprint != from.Fingerprint {
			into, j.obsolete = other, append(j.obsolete, h.name)
		}
		if err := into.replay(h); err != nil {
			return nil, 0, false, fmt.Errorf("%s: %w", h.name, err)
		}
		j.lastNumber = h.number
	}
	for _, e := range t.entries {
		e.since = min(e.since, t.clock) // Rewind does not save each key.
		t.bytes += e.size()
		if e.isSilent {
			t.silent++
		}
		t.schedule(e)
	}
	isNew = len(j.segments) == 0
	j.mustSave = isNew || len(j.obsolete) > 0
	return t, len(other.entries), isNew, nil
}

// replay applies the records of a segment to t.entries.
func (t *Table) replay(h header) error {
	loaded := segment{name: h.name, number: h.number, bytes: entryOverhead}
	s := &h.records
	for s.more() {
		key, flags := s.bytes(), s.uvarint()
		e := t.entries[string(key)]
		if e == nil {
			e = &entry{key: string(key)}
			t.entries[e.key] = e
		}
		e.isSilent, e.isThrottled = flags&flagSilent != 0, flags&flagThrottled != 0
		e.isRemoved = flags&flagRemoved != 0
		e.lastSeen, e.since = s.time(), s.time()
		e.state, e.held = append([]byte(nil), s.bytes()...), append([]byte(nil), s.bytes()...)
		loaded.add(e)
		if e.isRemoved {
			delete(t.entries, e.key)
		}
	}
	if s.damaged {
		return errDamaged
	}
	t.clock = h.clock
	t.journal.segments = append(t.journal.segments, loaded)
	t.journal.storedBytes += loaded.bytes
	return nil
}
