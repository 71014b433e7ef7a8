package mode

import (
	"bytes"
	"container/heap"
	"math"
	"time"

	"github.com/uniomq/unio/internal/lib/value"
)

// A Table has the state of all keys of a flow. Only one goroutine may use it at a time.
type Table struct {
	// MaxBytes limits the memory of all keys together. 0 means no limit.
	MaxBytes int64
	// AgeOf is broker.Broker.AgeOf, or nil. With it, a leap of the clock makes no key forgotten.
	AgeOf func(date int64) time.Duration

	settings Settings
	entries  map[string]*entry
	timers   timers
	journal  journal
	silent   int   // how many entries are silent
	bytes    int64 // the sum of their sizes
	clock    int64 // the latest time that the Table has seen
	resumed  int64 // see Resume
	pause    pause
	hint     string

	results     [][]byte // encoded, and not taken yet
	resultBytes int

	// These only save allocations.
	steps     []step
	states    []byte
	scratch   []byte
	aggregate aggregate
}

// An entry is the state of one key. The file of each mode says what state, held and since are.
type entry struct {
	key         string
	state, held []byte
	since       int64
	lastSeen    int64 // 0: the key has had no message

	// due is the entry's place in timers. It may be earlier than dueOf, so that a message does not
	// have to move the entry.
	due   int64
	timer int32 // its index in timers, plus 1; 0: it has no timer

	isSilent, isThrottled, isRemoved, isUnsaved bool

	segment uint64 // the number of the segment with its latest record; 0: there is none
}

// entryOverhead is about the memory that an entry takes besides its key and its values.
const entryOverhead = 256

func (e *entry) size() int64 {
	return int64(entryOverhead + len(e.key) + len(e.state) + len(e.held))
}

// assign returns a copy of src, in the memory of dst unless that is much too large.
func assign(dst, src []byte) []byte {
	if len(src) > cap(dst) || cap(dst) > 2*len(src)+16 {
		return bytes.Clone(src)
	}
	return append(dst[:0], src...)
}

// New returns an empty Table.
func New(s Settings) *Table { return &Table{settings: s, entries: make(map[string]*entry)} }

// AppendKey appends a value as a key: a string as it is, and anything else as JSON. A long one is
// cut off after MaxKeyBytes, where Add still refuses it.
func AppendKey(dst []byte, v value.Value) []byte {
	if v.Kind() == value.Text {
		return append(dst, v.Text()[:min(len(v.Text()), MaxKeyBytes+1)]...)
	}
	text, err := v.AppendJSON(nil)
	if err != nil {
		text = make([]byte, MaxKeyBytes+1)
	}
	return append(dst, text[:min(len(text), MaxKeyBytes+1)]...)
}

// A step is what Add has found out about one input, before it changes anything.
type step struct {
	entry *entry // nil: the key was not in the Table
	size  int64  // the most that the entry takes afterwards
	state []byte // the windows afterwards
}

// Add advances the clock to the time of a message, and applies its inputs. After an error it has
// applied none of them.
func (t *Table) Add(at int64, inputs []Input) error {
	t.Advance(at, math.MaxInt)
	if err := t.plan(at, inputs); err != nil {
		return err
	}
	for i, in := range inputs {
		e := t.steps[i].entry
		if e == nil {
			e = t.entries[string(in.Key)] // An earlier input may have added it.
		}
		if e == nil {
			e = t.insert(string(in.Key))
		}
		before := e.size()
		isInNewMinute := at/time.Minute.Milliseconds() > e.lastSeen/time.Minute.Milliseconds()
		e.lastSeen = max(e.lastSeen, at)
		t.noteHint(in)
		switch {
		case t.settings.Window > 0:
			e.state = assign(e.state, t.steps[i].state)
			t.journal.touch(e)
		case t.settings.Silence > 0:
			t.addSignOfLife(e)
		default:
			t.addSelected(e, in, at)
		}
		// A repeated value changes only lastSeen. To save that each time would wear a flash disk.
		if isInNewMinute {
			t.journal.touch(e)
		}
		t.bytes += e.size() - before
		t.schedule(e)
	}
	return nil
}

// plan sets t.steps, and returns an error if the inputs would exceed a limit.
func (t *Table) plan(at int64, inputs []Input) error {
	t.steps, t.states = t.steps[:0], t.states[:0]
	var earlier map[string]step
	if len(inputs) > 1 {
		earlier = make(map[string]step)
	}
	newKeys, growth := 0, int64(0)
	for _, in := range inputs {
		before, isKnown := earlier[string(in.Key)]
		if e := t.entries[string(in.Key)]; e != nil && !isKnown {
			before, isKnown = step{entry: e, size: e.size(), state: e.state}, true
		}
		if !isKnown {
			newKeys++
		}
		after, err := t.planStep(before, in, at)
		if err != nil {
			return err
		}
		growth += after.size - before.size
		t.steps = append(t.steps, after)
		if earlier != nil {
			earlier[string(in.Key)] = after
		}
	}
	switch {
	case newKeys > 0 && len(t.entries)+newKeys > t.settings.MaxKeys:
		return ErrTooManyKeys
	case growth > 0 && t.MaxBytes > 0 && t.bytes+growth > t.MaxBytes:
		return ErrTooManyBytes
	}
	return nil
}

func (t *Table) planStep(before step, in Input, at int64) (after step, err error) {
	if len(in.Key) > MaxKeyBytes {
		return after, ErrKeySize
	}
	size := 0
	switch {
	case t.settings.Window > 0:
		start := len(t.states)
		states, err := t.appendWindows(t.states, before.state, in, at)
		if err != nil {
			return after, err
		}
		t.states, after.state, size = states, states[start:], len(states)-start
	case t.settings.Silence == 0:
		size, err = t.selectedSize(in)
	}
	after.entry = before.entry
	after.size = max(int64(entryOverhead+len(in.Key)+size), before.size)
	return after, err
}

func (t *Table) insert(key string) *entry {
	e := &entry{key: key}
	t.entries[key] = e
	t.bytes += e.size()
	return e
}

func (t *Table) remove(e *entry) {
	if e.isSilent {
		t.silent--
	}
	if e.timer != 0 {
		heap.Remove(&t.timers, int(e.timer-1))
	}
	delete(t.entries, e.key)
	t.bytes -= e.size()
	e.isRemoved, e.state, e.held = true, nil, nil
	t.journal.touch(e)
}

// Forget removes a key with its state, and reports whether the Table has had it.
func (t *Table) Forget(key string) bool {
	e := t.entries[key]
	if e != nil {
		t.remove(e)
	}
	return e != nil
}

func (t *Table) yield(r Result) {
	encoded := r.Encode()
	t.results = append(t.results, encoded)
	t.resultBytes += len(encoded)
}

func (t *Table) yieldJSON(r Result, v value.Value) {
	t.scratch, _ = v.AppendJSON(t.scratch[:0]) // MaxStateBytes keeps it far from the limit.
	r.Value = t.scratch
	t.yield(r)
}

// Results removes and returns the results so far, for [ParseResult].
func (t *Table) Results() [][]byte {
	all := t.results
	t.results, t.resultBytes = nil, 0
	return all
}

// Pending returns about how many bytes Results and Save have to hand over.
func (t *Table) Pending() int {
	return t.resultBytes + entryOverhead*len(t.results) + int(t.journal.unsavedBytes)
}

// maxSkew is how far the clock of a Table may be ahead of the real one, as after a failover.
const maxSkew = time.Minute

// IsAhead reports whether the real clock was set back so far that the Table needs Rewind.
func (t *Table) IsAhead(now int64) bool { return t.clock-now > maxSkew.Milliseconds() }

// Horizon returns a time at which all open windows have closed.
func (t *Table) Horizon() int64 {
	if t.settings.Window == 0 {
		return t.clock
	}
	return t.clock + t.settings.Delay().Milliseconds()
}

// Rewind sets the clock back. All periods begin anew. The caller has advanced to the Horizon.
func (t *Table) Rewind(now int64) {
	t.clock, t.resumed, t.pause = now, now, pause{}
	for _, e := range t.entries {
		e.since, e.lastSeen = min(e.since, now), min(e.lastSeen, now)
		t.schedule(e)
	}
	t.journal.mustSave = true
}
