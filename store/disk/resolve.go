package disk

import "github.com/uniomq/unio/store"

// resolve completes a command about a delivery with what the owner's window knows, or else the
// disk. So the machine can apply the command without reading, and gives the same result everywhere.
// resolve also changes the window as the command says. It returns false if the command would change
// nothing, for example because the delivery is settled already.
func (m *machine) resolve(c *store.Command) (bool, error) {
	var w *window
	if sess := m.session(c.Ref); sess != nil {
		w = sess.window
	} else if c.Op != store.Forget { // which is for deliveries of ended sessions
		return false, nil
	}
	if w != nil {
		if done, known := w.answer(c); known {
			return done, nil
		}
	}
	var e entry
	found, err := m.lookup(c.Ref, c.Ordinal, &e)
	if err != nil || !found {
		return false, err
	}
	if w == nil {
		return complete(c, &e), nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	// A read that is under way must not bring back a delivery that is dropped before it is read.
	if c.Op == store.Settle && w.attached && c.Ordinal == w.loaded+1 && c.Ordinal <= w.visible {
		w.loaded = c.Ordinal
	} else if read := w.find(c.Ordinal); read != nil { // It has brought it meanwhile.
		return w.take(c, read), nil
	}
	return w.take(c, &e), nil
}

// answer is resolve, as far as the window knows the delivery. known is false if it does not.
func (w *window) answer(c *store.Command) (done, known bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if e := w.find(c.Ordinal); e != nil {
		return w.take(c, e), true
	}
	return false, w.attached && c.Ordinal <= w.loaded // then it was settled
}

// resolves reports whether a command is about a delivery that resolve must look for.
func resolves(op store.Op) bool {
	switch op {
	case store.SetSent, store.SetReleased, store.Unrelease, store.Settle, store.Forget:
		return true
	default:
		return false
	}
}

// complete adds what e says to a command. It returns false if the command would change nothing.
func complete(c *store.Command, e *entry) bool {
	switch c.Op {
	case store.SetReleased:
		return e.state != store.Released
	case store.Unrelease:
		return e.state == store.Released
	default:
		c.Total, c.PacketID, c.Body, c.Delivery.State = e.total, e.id, e.body, e.state
		c.Delivery.QoS = e.qos // for mayWait
		return true
	}
}

// take does what a command says with an entry of the window.
func (w *window) take(c *store.Command, e *entry) bool {
	if !complete(c, e) {
		return false
	}
	switch c.Op {
	case store.SetReleased:
		e.state = store.Released
	case store.Unrelease:
		e.state = store.Sent
	case store.SetSent, store.Settle:
		w.markSent(progress{ordinal: e.ordinal, total: e.total, id: e.id})
		if c.Op == store.Settle {
			w.settle(e)
		}
	default:
	}
	return true
}

// lookup reads an unsettled delivery from the disk, without its message.
func (m *machine) lookup(ref store.Ref, ordinal uint64, e *entry) (found bool, err error) {
	if found, known := m.cache.lookup(m.session(ref), ordinal, e); known {
		return found, nil
	}
	key := entryKey(nil, kindEntry, ref, ordinal)
	v, err := get(m.db, key)
	if err != nil || v == nil {
		return false, err
	}
	if *e, err = decodeEntry(ref, ordinal, v, false); err != nil {
		return false, damaged(key, err)
	}
	if e.qos < 2 { // Only PUBREC releases a delivery.
		return true, nil
	}
	v, err = get(m.db, entryKey(nil, kindReleased, ref, ordinal))
	if v != nil {
		e.state = store.Released
	}
	return true, err
}
