package broker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker/internal/link"
	"github.com/uniomq/unio/broker/internal/systopic"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// The record of a Link outlives a restart as marks in the store, one for each topic. A mark has no
// value, because that is the retained message of its topic.

// marksAtOnce is how many marks one transaction writes or deletes.
const marksAtOnce = 1000

// markKey returns the key of a mark, in the shard of the mailbox with this id.
func markKey(id, name string) string {
	return store.KeyIn(store.ShardOf(id), id+"\x00"+name+"\x00")
}

func (bt *batch) stageMark(id, name string, mark link.Mark) {
	if data, err := format.BridgeMark.Marshal(mark); err == nil {
		// If the key is too long, only a restart before the delivery is not made up for.
		_ = bt.stage().Put(format.BridgeMarkTable, markKey(id, name), data)
	}
}

// deleteObsoleteMarks has the store delete the marks that the record does not need any more.
func (m *mailbox) deleteObsoleteMarks() {
	for {
		names := m.record.TakeObsolete(marksAtOnce)
		if len(names) == 0 {
			return
		}
		bt := m.b.newBatch()
		for _, name := range names {
			bt.stage().Delete(format.BridgeMarkTable, markKey(m.o.ID, name))
		}
		bt.commit.term, bt.commit.isLazy = m.term, !m.b.mode.inCluster()
		bt.commit.then = func(err error) {
			if err == nil {
				m.restoreMarks(names)
			}
		}
		bt.finish(nil)
	}
}

// restoreMarks writes the marks of newer changes again, which a deletion may have overtaken.
func (m *mailbox) restoreMarks(names []string) {
	bt := m.b.newBatch()
	defer bt.finish(nil)
	for _, name := range names {
		if mark, found := m.record.MarkOf(name); found {
			bt.stageMark(m.o.ID, name, mark)
			bt.commit.isLazy = true
		}
	}
}

// readMarks returns the marks that the store has, by topic.
func (m *mailbox) readMarks() (map[string]link.Mark, error) {
	marks, prefix := make(map[string]link.Mark), m.o.ID+"\x00"
	var damage error
	err := m.b.store.Scan(store.Range{Table: format.BridgeMarkTable, Prefix: prefix},
		func(key string, data []byte) bool {
			name, _, _ := strings.Cut(key[len(prefix):], "\x00")
			var mark link.Mark
			damage = format.BridgeMark.Unmarshal(data, &mark)
			marks[name] = mark
			return damage == nil
		})
	if err == nil {
		err = damage
	}
	return marks, err
}

// noteNewFilters reads m.transfer, and adds the filters that await their first connect. It is
// called before the session gets its subscriptions. wasParked says that it has missed messages.
func (m *mailbox) noteNewFilters(bt *batch, wasParked bool) {
	// A store reports its own failure, and a start checks the format.
	if data, found, _ := m.b.store.Get(format.BridgeTransferTable, m.o.ID); found {
		_ = format.BridgeTransfer.Unmarshal(data, &m.transfer)
	}
	known, hasNew := make(map[string]string), false
	for _, s := range m.o.Filters {
		known[s.Filter] = cmp.Or(m.o.RemoteFilters[s.Filter], s.Filter)
		before, wasKnown := m.transfer.Known[s.Filter]
		isNew := !wasKnown
		if m.o.Stored {
			_, isSubscribed := m.b.router.Find(m.sub, s.Filter)
			isNew = !isSubscribed || wasParked
		}
		m.transfer.HasGap = m.transfer.HasGap || !isNew && !wasKnown
		if isNew || wasKnown && before != known[s.Filter] {
			m.transfer.Begin(s.Filter)
			hasNew = true
		}
	}
	if hasNew || !maps.Equal(known, m.transfer.Known) {
		m.transfer.Known = known
		m.stageTransfer(bt)
	}
}

// stageTransfer has m.transfer stored.
func (m *mailbox) stageTransfer(bt *batch) {
	if m.transfer.IsEmpty() {
		bt.stage().Delete(format.BridgeTransferTable, m.o.ID)
		return
	}
	if data, err := format.BridgeTransfer.Marshal(m.transfer); err == nil {
		// If the id is too long for a key, only a restart before the connect is not made up for.
		_ = bt.stage().Put(format.BridgeTransferTable, m.o.ID, data)
	}
}

// A recordFiller adds to the record what the other broker may lack at the beginning of a
// connection.
type recordFiller struct {
	linkConn
	box *mailbox
	bt  *batch
	// marks are those of an earlier run whose topics have not been found yet.
	marks map[string]link.Mark
	// repeatsOneWay says that the other broker may have lost values. It does not get those that it
	// can change itself.
	repeatsOneWay bool
}

// fillRecord runs a recordFiller. The caller holds the session. It may wait.
func (c linkConn) fillRecord() (err error) {
	pe := c.peer
	f := recordFiller{linkConn: c, box: &pe.link.mailbox}
	f.repeatsOneWay = !pe.sessionPresent || !pe.isUnio || f.box.transfer.HasGap
	if !f.box.record.HasReadMarks {
		f.marks, err = f.box.readMarks()
		if err != nil {
			return fmt.Errorf("read which retained messages the remote broker lacks: %w", err)
		}
	}
	f.bt = c.b.newBatch()
	defer func() { f.bt.finish(nil) }()
	for _, s := range f.box.o.Filters {
		if err := f.addValues(s); err != nil {
			return fmt.Errorf("read the retained messages of %s: %w", s.Filter, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.marks)) {
		f.addClearing(name)
	}
	f.box.record.HasReadMarks = true
	if len(f.box.transfer.Filters) > 0 || f.box.transfer.HasGap {
		f.box.transfer.Filters, f.box.transfer.HasGap = nil, false
		f.box.stageTransfer(f.bt)
	}
	return nil
}

// addValues adds the retained messages of a subscription that the other broker may lack.
func (f *recordFiller) addValues(s store.Subscription) (err error) {
	options := mqtt.SubscribeOptions(s.Options)
	_, isNew := f.box.transfer.Filters[s.Filter]
	sendsAll := options.RetainHandling() == 0 && (isNew || f.repeatsOneWay)
	if !sendsAll && len(f.marks) == 0 {
		return nil
	}
	for m := range f.b.Retained().Reporting(&err).Match(s.Filter, "") {
		c := f.box.changeOf(m, f.bt.o.deliveryQoS(m.QoS, options), s.ID)
		mark, isMarked := f.marks[m.Topic]
		delete(f.marks, m.Topic)
		c.Replaced, c.IsStored = mark.Replaced, isMarked
		isDue := isMarked || sendsAll && (isNew || !c.IsTwoWay)
		switch {
		case isDue && f.maySend(m, options):
			// A broker that is not known to be Unio gets these at its next connect anyway.
			f.add(c, c.IsTwoWay || f.peer.isUnio)
		case isMarked:
			f.deleteMark(m.Topic)
		}
	}
	return err
}

// maySend reports whether a retained message is for the other broker.
func (f *recordFiller) maySend(m *store.Message, options mqtt.SubscribeOptions) bool {
	o := &f.box.o
	if options.NoLocal() && f.b.sessionOf(m) == f.box.sub.key || f.box.transfer.LeavesOut(m) ||
		o.Match != nil && !o.Match(m, new(Memo)) {
		return false
	}
	if !f.b.sessions.mayStillPublish(f.bt, m, f.client) {
		f.b.drop(f.box.sub, DropUnauthorized, m.Topic, m.ClientID)
		return false
	}
	return true
}

// addClearing adds the clearing of a marked topic that has no retained message.
func (f *recordFiller) addClearing(name string) {
	i := slices.IndexFunc(f.box.o.Filters,
		func(s store.Subscription) bool { return topic.Match(s.Filter, name) })
	if i < 0 {
		f.deleteMark(name)
		return
	}
	s := f.box.o.Filters[i]
	m := &store.Message{Topic: name, QoS: 1, Retain: true, Origin: store.OriginBridge}
	c := f.box.changeOf(m, min(mqtt.SubscribeOptions(s.Options).QoS(), m.QoS), s.ID)
	c.Replaced, c.IsStored = f.marks[name].Replaced, true
	f.add(c, false)
}

func (f *recordFiller) add(c link.Change, needsMark bool) {
	name := c.Message.Topic
	if mark, isNew := f.box.record.Add(c, needsMark && !systopic.IsSys([]byte(name))); isNew {
		f.bt.stageMark(f.box.o.ID, name, mark)
		f.commitIfLarge()
	}
}

// deleteMark deletes a mark of an earlier run, unless a change of this one needs it.
func (f *recordFiller) deleteMark(name string) {
	if _, isNeeded := f.box.record.MarkOf(name); !isNeeded {
		f.bt.stage().Delete(format.BridgeMarkTable, markKey(f.box.o.ID, name))
		f.commitIfLarge()
	}
}

func (f *recordFiller) commitIfLarge() {
	if f.bt.commands() < marksAtOnce {
		return
	}
	written := make(chan error, 1)
	f.bt.commit.then = func(err error) { written <- err }
	f.bt.finish(nil)
	_ = f.b.awaitStore(written) // After an error the record still has them.
	f.bt = f.b.newBatch()
}
