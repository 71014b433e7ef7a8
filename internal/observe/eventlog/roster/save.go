package roster

import (
	"cmp"
	"maps"
	"slices"
	"time"
	"unique"

	"github.com/uniomq/unio/internal/observe/reason"
	"github.com/uniomq/unio/internal/observe/timeline"
)

// Displaced is the kind of an Entry that is no client. It says that the limit has cost its tenant a
// client which was last seen at its time.
const Displaced reason.Event = "displaced"

// An Entry is a change of a Roster, as it is saved: an event, and what the Roster knows beyond it.
type Entry struct {
	timeline.Event
	MountPoint string
	// Returning and OneTime are those of Client.
	Returning, OneTime bool
	// Patience is for how many seconds the client may be away before it is missing.
	Patience uint16
	// Forgotten says that the client is no longer listed. Its event has still happened.
	Forgotten bool
}

func recordOf(e *Entry) *record {
	return &record{
		Visit: timeline.VisitOf(&e.Event), mountPoint: unique.Make(e.MountPoint),
		returning: e.Returning, oneTime: e.OneTime, forgotten: e.Forgotten, inFile: true,
		patience: e.Patience,
	}
}

// entry is the reverse of recordOf.
func (c *record) entry() Entry {
	return Entry{
		Event: c.Event(), MountPoint: c.mountPoint.Value(),
		Returning: c.returning, OneTime: c.oneTime, Forgotten: c.forgotten, Patience: c.patience,
	}
}

// Restore applies the entries of earlier runs, in their order. From then on, the Roster notes its
// changes for Save. It does not read the timeline up to the Seq read.
func (r *Roster) Restore(entries []Entry, read uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.read, r.unsaved = read, map[hash]*record{}
	for i := range entries {
		r.restore(&entries[i])
	}
	r.restoreSeries()
}

// restore applies an entry. The caller holds mu.
func (r *Roster) restore(e *Entry) {
	c := recordOf(e)
	key, isMark := c.key().hash(), e.Event.Event == Displaced
	switch {
	case isMark && e.Forgotten:
		delete(r.displaced, e.Tenant)
	case isMark:
		r.displaced[e.Tenant] = c
	case e.Forgotten:
		delete(r.clients, key)
	default:
		r.clients[key] = c
	}
}

// Absent returns the entries of the clients that have left and are expected back.
func (r *Roster) Absent() (all []Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	for _, c := range r.clients {
		if !c.IsConnect() && !c.oneTime {
			all = append(all, c.entry())
		}
	}
	return all
}

// Adopt takes over the entries of a node that leaves, unless this one has seen their clients later.
// They get the Seq 0, because they are no events of this node.
func (r *Roster) Adopt(entries []Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	for _, e := range entries {
		e.Seq, e.ID = 0, 0
		c := recordOf(&e)
		if own := r.clients[c.key().hash()]; own == nil || own.Time().Before(c.Time()) {
			r.put(c)
		}
	}
}

// Resume reads the timeline, which has the last run up to a Seq. It gives a reason and a time to
// the connections of that run whose ends are not there. Call it once the sessions are loaded.
func (r *Roster) Resume(lastRun uint64, why *reason.Reason, at time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.update()
	for _, c := range r.clients {
		if c.IsConnect() && c.Seq <= lastRun {
			end := c.ended(why, at)
			if end.Time().Sub(c.Time()) < awakeAtMost {
				end.patience = max(end.patience, 1) // See wasBrief.
			}
			r.followSuccession(end)
			r.put(end)
		} else if c.Cause() == reason.Shutdown.Cause && c.patience != endless {
			r.followSuccession(c)
		}
	}
	r.resumed, r.started = true, time.Now()
}

// Save passes the unsaved changes to write, the oldest first, and returns its error. After an
// error, they stay unsaved. It holds no lock meanwhile. Only one goroutine may call it.
func (r *Roster) Save(write func([]Entry) error) error {
	changed := r.unsavedClients()
	entries := make([]Entry, len(changed))
	for i, c := range changed {
		entries[i] = c.entry()
	}
	if err := write(entries); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range changed {
		if key := c.key().hash(); r.unsaved[key] == c {
			delete(r.unsaved, key)
		}
	}
	if len(r.unsaved) == 0 && len(changed) > 0 {
		r.unsaved = map[hash]*record{} // A map keeps the room of a burst.
	}
	return nil
}

// unsavedClients returns the changes that the file lacks, the oldest first. They count as saved
// from now on, because a client may be dropped while they are written.
func (r *Roster) unsavedClients() []*record {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.unsaved) == 0 {
		return nil
	}
	if len(r.unsaved) > r.Limit() {
		r.trim()
	}
	for key, c := range r.unsaved {
		c.inFile = true
		if listed := r.clients[key]; listed != nil {
			listed.inFile = true // MarkElsewhere may have made a copy.
		}
	}
	return slices.SortedFunc(maps.Values(r.unsaved),
		func(a, b *record) int { return cmp.Compare(a.Seq, b.Seq) })
}

// boundUnsaved gives up the records of forgotten clients if they pile up while nothing is written.
// The caller holds mu.
func (r *Roster) boundUnsaved() {
	if len(r.unsaved) <= 8*r.Limit() {
		return
	}
	maps.DeleteFunc(r.unsaved, func(_ hash, c *record) bool { return c.forgotten })
}
