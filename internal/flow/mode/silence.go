package mode

import (
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/value"
)

// entry.since is when the period of an active key has begun, or when a silent key was reported.

var reportFields = []string{"key", "state", "last_seen"}

// Expect adds a key that has had no message, so that it is reported if none comes. It does nothing
// if the mode is not silence, or if the key is known or cannot be added.
func (t *Table) Expect(key string) {
	isFull := len(t.entries) >= t.settings.MaxKeys
	if t.settings.Silence == 0 || t.entries[key] != nil || isFull || len(key) > MaxKeyBytes {
		return
	}
	e := t.insert(key)
	e.since = max(t.clock, t.resumed, t.pause.ended)
	t.journal.touch(e)
	t.schedule(e)
}

// Resume gives each active key a whole period from now on. Call it after a time in which messages
// could not arrive.
func (t *Table) Resume(now int64) { t.resumed = max(t.resumed, now) }

func (t *Table) addSignOfLife(e *entry) {
	e.since = max(t.clock, t.pause.ended) // A message may have been queued before the pause.
	if e.isSilent {
		e.isSilent = false
		t.silent--
		t.report(e, "back")
	}
	t.journal.touch(e)
}

// endPeriod reports an active key as silent, or forgets a silent one.
func (t *Table) endPeriod(e *entry, now int64) {
	if e.isSilent {
		t.forget(e)
		return
	}
	e.isSilent, e.since = true, now
	t.silent++
	t.report(e, "silent")
}

// forget removes a silent key, unless only a leap of the clock has made it old.
func (t *Table) forget(e *entry) {
	if t.AgeOf != nil {
		believed := t.clock - t.AgeOf(e.since).Milliseconds()
		if believed-e.since > clock.Unbelievable.Milliseconds() {
			e.since = believed
			return
		}
	}
	e.isRemoved = true
}

func (t *Table) report(e *entry, state string) {
	lastSeen := value.OfNull()
	if e.lastSeen != 0 {
		lastSeen = value.OfInt(e.lastSeen)
	}
	items := []value.Value{value.OfText(e.key), value.OfText(state), lastSeen}
	t.yieldJSON(Result{Shape: SilenceReport, Key: e.key, Time: e.since, IsTimed: e.isSilent},
		value.OfObject(reportFields, items))
}
