package broker

import (
	"maps"
	"slices"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A Link sends the retained messages of its filters after the messages that have waited for the
// connection. If the other broker has kept the session, it has got their changes through the queue.
// Then a Link sends only those at QoS 0, those that Peer.ResendsRetained selects, and those of the
// filters whose first transfer has not ended. The store has these filters.

// A transfer is a value of format.BridgeTransferTable.
type transfer struct {
	Filters []string `json:"filters"`
}

// recallTransfer adds to m.untransferred what the store has.
func (m *mailbox) recallTransfer() {
	var t transfer
	// A store reports its own failure, and a start checks the format.
	data, found, _ := m.b.store.Get(format.BridgeTransferTable, m.o.ID)
	if found && format.BridgeTransfer.Unmarshal(data, &t) == nil {
		for _, filter := range t.Filters {
			m.beginTransfer(filter)
		}
	}
}

// beginTransfer notes that the other broker needs all retained messages of a filter.
func (m *mailbox) beginTransfer(filter string) {
	if m.untransferred == nil {
		m.untransferred = make(map[string]bool)
	}
	m.untransferred[filter] = true
}

// stageTransfer has m.untransferred stored.
func (m *mailbox) stageTransfer(bt *batch) {
	if !m.o.Stored {
		return
	}
	if len(m.untransferred) == 0 {
		bt.stage().Delete(format.BridgeTransferTable, m.o.ID)
		return
	}
	data, err := format.BridgeTransfer.Marshal(transfer{slices.Sorted(maps.Keys(m.untransferred))})
	if err == nil {
		// If the id is too long for a key, only a restart in the transfer is not made up for.
		_ = bt.stage().Put(format.BridgeTransferTable, m.o.ID, data)
	}
}

// expectRetained starts the searches for retained messages. hasQueue says that messages wait in the
// store.
func (c linkConn) expectRetained(hasQueue bool) {
	pe := c.peer
	box := &pe.link.mailbox
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	if hasQueue {
		pe.queueEnd = box.newest.Load()
	}
	isNew := false
	for _, s := range box.o.Filters {
		o := mqtt.SubscribeOptions(s.Options)
		if o.RetainHandling() != 0 {
			continue
		}
		if !pe.sessionPresent && !box.untransferred[s.Filter] {
			box.beginTransfer(s.Filter)
			isNew = true
		}
		c.searchRetained(s.Filter, o, s.ID).IsTransferred = !box.untransferred[s.Filter]
	}
	if isNew {
		box.stageTransfer(bt)
	}
}

// defersRetained keeps retained messages behind the queue, whose older values would replace them.
func (pe *peer) defersRetained(c *conn) bool {
	if c.cursor >= pe.queueEnd {
		return false
	}
	// The last messages of the queue may have expired.
	var buffer [1]store.Delivery
	if len(c.b.store.Next(c.sub.Ref(), c.cursor, buffer[:0])) == 0 {
		pe.queueEnd = 0
	}
	return pe.queueEnd > 0
}

func (pe *peer) resends(m *store.Message) bool {
	return pe.ResendsRetained != nil && pe.ResendsRetained(m.Topic)
}

// sentRetained ends the transfer. The messages are sent or in the queue.
func (pe *peer) sentRetained(bt *batch) {
	if box := &pe.link.mailbox; len(box.untransferred) > 0 {
		box.untransferred = nil
		box.stageTransfer(bt)
	}
}

// retainedCopy gives a retained message the mark of a message that is sent again: see news.go.
func (pe *peer) retainedCopy(m *store.Message) *store.Message {
	if pe.Connect.Version < mqtt.V5 {
		return m
	}
	var mark mqtt.Properties
	mark.User = []mqtt.UserProperty{{Name: []byte(resentProperty)}}
	mark.Set(mqtt.PropUser)
	marked := *m
	marked.Properties = mark.AppendForwarded(slices.Clip(m.Properties))
	return &marked
}
