package mode

import "time"

// The periods of silence stand still while a Table is only in the store. Its stored clock says up
// to when it has watched its keys, so Continue moves each period by the time since then.
//
// The moved periods are saved a few at a time. Until all are, the stored clock stays as it was.
// Load lets no period begin after that clock, so a crash in between makes some periods longer, and
// none shorter.

// pause is what a Table of silence needs for that.
type pause struct {
	ended int64 // This is the time of Continue.
	// storedClock is the clock of the last segment, and storedResume the last Resume that is in the
	// entries.
	storedClock, storedResume int64
	moved                     []*entry // These are not saved yet.
}

// movedPerSave is how many moved periods one segment has.
const movedPerSave = 4096

// Continue tells a Table from Load the time. Its periods of silence go on where they were.
func (t *Table) Continue(now int64) {
	t.pause.ended, t.pause.storedClock = now, t.clock
	downtime := max(now-t.clock, 0)
	t.movePeriods(func(since int64) int64 {
		if since == 0 { // Release 0.4.0 has stored no time for a key that it only expects.
			return now
		}
		return since + downtime
	})
}

// movePeriods gives each active key of silence a later beginning. Its timer may stay too early.
func (t *Table) movePeriods(move func(since int64) int64) {
	if t.settings.Silence == 0 {
		return
	}
	t.pause.moved = t.pause.moved[:0]
	for _, e := range t.entries {
		if since := move(e.since); !e.isSilent && since != e.since {
			e.since = since
			t.pause.moved = append(t.pause.moved, e)
		}
	}
}

// heartbeat returns how often the clock is saved while no key changes. A crash makes the periods
// longer by at most this.
func (t *Table) heartbeat() int64 {
	const share = 20
	return min(max(t.settings.Silence/share, time.Second), 5*time.Minute).Milliseconds()
}

func (t *Table) watchesKeys() bool { return t.settings.Silence > 0 && len(t.entries) > t.silent }

func (t *Table) mustSavePause() bool {
	return len(t.pause.moved) > 0 ||
		t.watchesKeys() && t.clock-t.pause.storedClock >= t.heartbeat()
}

// SaveClock makes the next Save store the clock. Call it before the Table is given up.
func (t *Table) SaveClock() { t.journal.mustSave = t.journal.mustSave || t.watchesKeys() }

// savePause marks some moved periods for the next segment, and returns the clock of that.
func (t *Table) savePause() (clock int64) {
	if t.settings.Silence == 0 {
		return t.clock
	}
	p := &t.pause
	isDue := t.journal.mustSave || t.clock-p.storedClock >= t.heartbeat()
	if t.resumed > p.storedResume && len(p.moved) == 0 && isDue {
		p.storedResume = t.resumed
		t.movePeriods(func(since int64) int64 { return max(since, t.resumed) })
	}
	rest := max(len(p.moved)-movedPerSave, 0)
	for _, e := range p.moved[rest:] {
		if !e.isRemoved {
			t.journal.touch(e)
		}
	}
	clear(p.moved[rest:])
	p.moved = p.moved[:rest]
	if rest == 0 && t.resumed <= p.storedResume {
		p.storedClock = max(t.clock, p.ended, t.resumed)
	}
	return p.storedClock
}
