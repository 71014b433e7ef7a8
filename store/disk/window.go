package disk

import (
	"slices"
	"sort"
	"sync"

	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
)

// window is the part of a queue that its owner sees: the connection that has the session. It has
// entries only while there is an owner, and of those that are not sent yet only the first ones.
type window struct {
	ref store.Ref

	mu         sync.Mutex // guards the rest
	sent       progress   // as in queue, which deferred transactions reach later
	deferred   bool       // see takeDeferred
	uncertain  uint64     // as in session
	attached   bool       // a connection has the session
	owner      any
	wakeable   bool    // the owner has seen all entries in memory, so it must be woken for new ones
	reading    bool    // a reader is reading, and will append what it finds
	generation uint64  // counts attachments and detachments; a read from an earlier one is ignored
	visible    uint64  // deliveries up to this ordinal are durable
	weight     uint64  // bytes enqueued ever, up to visible
	floor      uint64  // deliveries up to this ordinal are settled
	loaded     uint64  // deliveries up to this ordinal are, or were, in entries
	entries    []entry // in order; a settled entry is removed when all before it are settled
	held       int     // entries that hold a message
	bytes      int64   // of these messages

	meter *metering.Meter // of the owner, which is charged for the messages; may be nil
}

// windowMessages is how many messages a window holds. It reads again below half of that.
func windowMessages() int { return sizes.Choose("window messages", 1024, 2) }

// windowBytes limits the size of the messages in a window. One larger message may exceed it.
func windowBytes() int64 { return sizes.Choose[int64]("window bytes", 256<<10, 256) }

func (w *window) room() bool { return w.held < windowMessages() && w.bytes < windowBytes() }

// mayReadAhead reports whether the owner can pay for more messages than it is waiting for.
func (w *window) mayReadAhead(more int64) bool {
	return w.meter == nil || w.bytes+more <= metering.SmallBuffer || w.meter.MayReadAhead(more)
}

// unload removes the entries above an ordinal from memory. A later read finds them again.
func (w *window) unload(after uint64) {
	first := w.firstAfter(after)
	if first == len(w.entries) || w.reading {
		return
	}
	w.loaded = w.entries[first].ordinal - 1
	for i := first; i < len(w.entries); i++ {
		w.dropMessage(&w.entries[i])
	}
	w.entries = slices.Clone(w.entries[:first])
}

// find returns the unsettled entry with the ordinal, if it is in memory.
func (w *window) find(ordinal uint64) *entry {
	n := len(w.entries)
	if n == 0 || ordinal < w.entries[0].ordinal || ordinal > w.entries[n-1].ordinal {
		return nil
	}
	i := w.firstAfter(ordinal - 1)
	if i == len(w.entries) || w.entries[i].ordinal != ordinal || w.entries[i].settled {
		return nil
	}
	return &w.entries[i]
}

// firstAfter returns the index of the first entry with an ordinal above after.
func (w *window) firstAfter(after uint64) int {
	if n := len(w.entries); n > 0 && after >= w.entries[0].ordinal &&
		w.entries[n-1].ordinal-w.entries[0].ordinal == uint64(n-1) {
		return int(min(after-w.entries[0].ordinal+1, uint64(n))) // without gaps, the usual case
	}
	return sort.Search(len(w.entries), func(i int) bool { return w.entries[i].ordinal > after })
}

// arrive records that an entry is durable. The entry stays in memory if all entries before it are
// in memory and if there is room. arrive returns the owner if the owner must be woken.
func (w *window) arrive(e *entry) (owner any, wake bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	atEnd := w.loaded == w.visible && !w.reading
	w.visible, w.weight = e.ordinal, e.total
	if !w.attached || !atEnd || !w.room() {
		return nil, false // a read will find it; see wants
	}
	if !w.wakeable && !w.mayReadAhead(e.message.Size()) {
		return nil, false
	}
	w.push(*e)
	return w.news()
}

// news returns the owner if the owner must be woken now.
func (w *window) news() (owner any, wake bool) {
	if !w.attached || !w.wakeable {
		return nil, false
	}
	w.wakeable = false
	return w.owner, true
}

// push appends an entry that is durable.
func (w *window) push(e entry) {
	w.loaded = e.ordinal
	w.entries = append(w.entries, e)
	w.held++
	w.bytes += e.message.Size()
	if w.meter != nil {
		w.meter.HoldMessage(metering.Buffered, e.message)
	}
}

// dropMessage removes the entry's message from memory.
func (w *window) dropMessage(e *entry) {
	if e.message != nil {
		w.held--
		w.bytes -= e.message.Size()
		if w.meter != nil {
			w.meter.ReleaseMessage(metering.Buffered, e.message)
		}
		e.message = nil
	}
}

// settle marks an entry as settled. It removes an entry when all entries before it are settled too.
func (w *window) settle(e *entry) {
	w.dropMessage(e)
	e.settled = true
	n := 0
	for n < len(w.entries) && w.entries[n].settled {
		n++
	}
	switch {
	case n == len(w.entries):
		w.entries = w.entries[:0]
		if cap(w.entries) > 64 {
			w.entries = nil // an empty queue keeps no memory
		}
	case n > 0:
		w.entries = w.entries[n:]
	}
}

// markSent marks the entries in memory up to an ordinal as sent.
func (w *window) markSent(to progress) {
	if to.ordinal <= w.sent.ordinal {
		return
	}
	for i := w.firstAfter(w.sent.ordinal); i < len(w.entries) &&
		w.entries[i].ordinal <= to.ordinal; i++ {
		if e := &w.entries[i]; e.state == store.Queued {
			e.state = store.Sent
		}
	}
	w.sent = to
}

// next appends deliveries to dst. It reports whether a reader should read more from the disk now.
// If dst has no room at all, the owner cannot take more, and the window keeps only what the owner
// can pay for.
func (w *window) next(after uint64, dst []store.Delivery) (_ []store.Delivery, read bool) {
	first := w.firstAfter(after)
	for i := first - 1; i >= 0 && (w.entries[i].message != nil || w.entries[i].settled); i-- {
		w.dropMessage(&w.entries[i]) // the owner has it
	}
	if w.meter != nil && cap(dst) == 0 && !w.meter.MayReadAhead(0) {
		if w.bytes > metering.SmallBuffer {
			w.unload(after)
		}
		return dst, false
	}
	w.wakeable = true
	for i := first; i < len(w.entries); i++ {
		e := &w.entries[i]
		if e.settled || e.message == nil {
			continue
		}
		if len(dst) == cap(dst) {
			w.wakeable = false // the owner calls Next again without being woken
			break
		}
		dst = append(dst, w.delivery(e))
	}
	return dst, w.wants() && (w.wakeable || w.mayReadAhead(windowBytes()))
}

// wants reports whether a read should begin.
func (w *window) wants() bool {
	return w.attached && !w.reading && w.loaded < w.visible && w.held < windowMessages()/2 &&
		w.bytes < windowBytes()/2
}

func (w *window) delivery(e *entry) store.Delivery {
	d := store.Delivery{
		Ordinal: e.ordinal, Message: e.message, Group: e.group, SubscriptionID: e.subID, QoS: e.qos,
		Retain: e.retain, State: e.state,
		Uncertain: e.state == store.Queued && e.ordinal <= w.uncertain,
	}
	if e.qos > 0 {
		d.PacketID = e.id
	}
	return d
}

// attach gives the queue to an owner. The caller must then start a read of the beginning of the
// queue.
func (w *window) attach(owner any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reset()
	w.attached, w.owner, w.wakeable, w.reading = true, owner, true, true
	w.meter = metering.MeterOf(owner)
}

func (w *window) detach() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reset()
}

// reset removes everything that is needed only while a connection has the session.
func (w *window) reset() {
	if !w.reading && w.attached {
		w.floor = w.loaded
	}
	if len(w.entries) > 0 {
		w.floor = w.entries[0].ordinal - 1
	}
	if w.meter != nil {
		for i := range w.entries {
			w.dropMessage(&w.entries[i])
		}
		w.meter = nil
	}
	w.attached, w.owner, w.entries, w.held, w.bytes, w.loaded, w.reading =
		false, nil, nil, 0, 0, w.floor, false
	w.generation++
}

// table finds the windows of attached sessions. Any goroutine may use it.
type table [64]struct {
	mu sync.Mutex
	m  map[store.Ref]*window
}

func (t *table) init() {
	for i := range t {
		t[i].m = make(map[store.Ref]*window)
	}
}

func (t *table) find(ref store.Ref) *window {
	sh := &t[ref%64]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	return sh.m[ref]
}

func (t *table) put(w *window) {
	sh := &t[w.ref%64]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.m[w.ref] = w
}

func (t *table) remove(ref store.Ref) {
	sh := &t[ref%64]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	delete(sh.m, ref)
}
