package flow

import (
	"errors"
	"fmt"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
)

// tenantBounds derives from memory_limit what the flows of one tenant may hold. They get about a
// sixteenth of it. Most of that is divided between the actions that the tenant may have, so an
// action whose target is down cannot take the memory of another one.
type tenantBounds struct {
	memoryLimit int64 // 0: there is none
	memoryStore bool  // the store keeps queues and dead letters in memory
}

const (
	// leastActionBytes is the least share of an action. It includes what the store reads ahead.
	leastActionBytes = 768 << 10
	// leastMessageBytes is a size that the flows of any tenant accept, as in AWS IoT.
	leastMessageBytes = 128 << 10
	// recordOverhead is about what a result takes besides its texts.
	recordOverhead = 256
	// tenantConditionSteps is what the conditions of a tenant's flows may spend on a message while
	// the broker routes it, and other tenants wait.
	tenantConditionSteps = 10_000
)

// share returns a part of a tenant's memory, but from least to most bytes. Without memory_limit it
// returns most.
func (b tenantBounds) share(divisor, least, most int64) int64 {
	if b.memoryLimit == 0 {
		return most
	}
	return min(max(b.memoryLimit/16/divisor, least), most)
}

// actions returns how many actions the flows of a tenant may have together.
func (b tenantBounds) actions() int64 {
	return b.share(leastActionBytes, tenantActions, tenantActions*tenantItems)
}

// inWorkers returns how many bytes of messages the workers of an action may have.
func (b tenantBounds) inWorkers() int64 { return b.share(4*b.actions(), 128<<10, maxBytes) }

// unstored returns how many bytes of messages at QoS 0 may wait for an action.
func (b tenantBounds) unstored() int64 { return b.share(4*b.actions(), 128<<10, tenantMemory) }

// queued returns how many bytes of stored messages may wait for an action.
func (b tenantBounds) queued() int64 {
	if !b.memoryStore {
		return tenantQueueBytes
	}
	return b.share(2*b.actions(), 256<<10, tenantQueueBytes)
}

// letters returns how many bytes of dead letters a flow keeps.
func (b tenantBounds) letters() int64 {
	if !b.memoryStore {
		return tenantLetterSize
	}
	return b.share(4*b.actions(), 128<<10, tenantLetterSize)
}

// batch returns how many bytes of results a worker may have without a slot for large results.
func (b tenantBounds) batch() int64 {
	return b.share(4*tenantWorkers*b.actions(), 32<<10, maxBatch)
}

// results returns how many bytes of results one message may have.
func (b tenantBounds) results() int64 { return b.share(4, 1<<20, maxBytes) }

// largeResults returns how many workers of a tenant may have large results at once; 0: all.
func (b tenantBounds) largeResults() int {
	if b.memoryLimit == 0 {
		return 0
	}
	return int(max(b.memoryLimit/16/4/b.results(), 1))
}

// compiled returns how many bytes the constants of a flow's statement and templates may take.
func (b tenantBounds) compiled() int64 { return b.share(32, 128<<10, 8<<20) }

// events returns the size of the pool for the events of all tenants. One gets half of it.
func (b tenantBounds) events() int64 { return b.share(2, 1<<20, 2*maxEvents) }

// message returns the size of the largest message for a tenant that has so many actions. Each
// action may hold several messages beyond its other bounds.
func (b tenantBounds) message(actions int64) int64 {
	const anySize = 1 << 40
	return b.share(6*max(actions, 1), leastMessageBytes, anySize)
}

// births returns how many bytes of births each action keeps, if its tenant has so many actions.
func (b tenantBounds) births(actions int64) int64 {
	return b.share(4*max(actions, 1), 128<<10, maxBirthBytes)
}

// stateBytes returns how much memory the keys of each flow of a tenant, or of "", may take. 0 means
// that only max_keys limits them.
func (now *inForce) stateBytes(tenant string) int64 {
	if tenant == "" {
		return 0
	}
	return now.bounds.share(4*max(now.tenantActions[tenant], 1), 128<<10, tenantStateBytes)
}

// queues returns how many actions a flow has. Its stage counts as one.
func (d Definition) queues() int64 {
	if d.HasMode() {
		return int64(len(d.Actions)) + 1
	}
	return int64(len(d.Actions))
}

// actionsOf returns how many actions the flows of a tenant have together.
func (m *managed) actionsOf(tenant string) (n int64) {
	for _, name := range namesOf(tenant, m.Flows) {
		n += m.Flows[name].queues()
	}
	return n
}

// bounded reports whether the flow belongs to a tenant, and has started under a memory_limit.
func (f *running) bounded() bool { return f.tenant != "" && f.bounds.memoryLimit > 0 }

// isTooLarge reports whether a message is too large for the action of a tenant, and counts it as
// dropped if so.
func (r *runner) isTooLarge(m *store.Message) bool {
	if r.f.tenant == "" || m.Size() <= leastMessageBytes {
		return false
	}
	now := r.f.s.current.Load()
	limit := now.bounds.message(now.tenantActions[r.f.tenant])
	if m.Size() <= limit {
		return false
	}
	r.status.dropped[broker.DropTooLarge].Add(1)
	r.status.mu.Lock()
	defer r.status.mu.Unlock()
	r.status.noted = fmt.Sprintf("a message of %d bytes was dropped: memory_limit leaves the "+
		"actions of this tenant %d bytes for a message", m.Size(), limit)
	return true
}

// checkBounds returns an error about a flow of a tenant that runs although it is beyond a bound,
// because it was saved before the bound applied.
func (now *inForce) checkBounds(f *running) error {
	switch {
	case f.tenant == "":
		return nil
	case now.tenantActions[f.tenant] > now.bounds.actions():
		return errTooManyActions(now.bounds)
	case f.source.compiledBytes > now.bounds.compiled():
		return fmt.Errorf("its statement and templates take %d KiB, and the flow of a tenant may "+
			"have %d KiB: it runs, but must be smaller when it is saved again",
			f.source.compiledBytes>>10, now.bounds.compiled()>>10)
	}
	for _, r := range f.runners {
		if r.births.isBeyondLimit() {
			return errors.New("its stored births of Sparkplug take more than memory_limit leaves " +
				"a tenant: they stay, but new ones replace old ones")
		}
	}
	return nil
}

func errTooManyActions(b tenantBounds) error {
	return fmt.Errorf("memory_limit leaves a tenant %d actions in all its flows", b.actions())
}

// recordBytes returns about how much memory the records of a job take.
func (j *job) recordBytes() int64 { return int64(j.written + recordOverhead*len(j.records)) }

// needsLargeSlot reports whether the worker may not keep the records of a job until it has one of
// its tenant's slots for large results.
func (w *worker) needsLargeSlot(j *job) bool {
	return w.r.f.bounded() && !w.hasLargeSlot && j.recordBytes() > w.r.f.bounds.batch()
}

// releaseLargeSlot returns the slot for large results, if the worker has one. Large records that
// must be sent again are made again. No batch may be under way.
func (w *worker) releaseLargeSlot() {
	if !w.hasLargeSlot {
		return
	}
	for _, j := range w.todo {
		if j.recordBytes() > w.r.f.bounds.batch() {
			j.records = nil
		}
	}
	w.hasLargeSlot = false
	w.r.f.s.largeResults.Release(w.r.f.tenant)
}

// mustAwaitCommit reports whether the worker of a tenant has published so much that it must wait
// until the store has it, including these messages.
func (w *worker) mustAwaitCommit(published []*store.Message) bool {
	if !w.r.f.bounded() {
		return false
	}
	for _, m := range published {
		w.unawaitedBytes += m.Size() + recordOverhead
	}
	if w.unawaitedBytes <= w.r.f.bounds.batch() {
		return false
	}
	w.unawaitedBytes = 0
	return true
}
