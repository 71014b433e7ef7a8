package timeline

import (
	"net/netip"

	"github.com/uniomq/unio/internal/observe/reason"
)

// Restore adds events from before the start, the oldest first. It must be called before anything
// happens. An event keeps its numbers if they are in order, and gets new ones if they are 0.
//
// What happens later is never counted as a repetition of a restored event.
func (t *Timeline) Restore(events []Event) {
	clients, reasons := map[who]*who{}, map[reason.Reason]*reason.Reason{}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range events {
		e := &events[i]
		t.seq = max(t.seq+1, e.Seq)
		id := e.ID
		if id == 0 {
			id = t.seq
		}
		t.insert(&entry{
			seq: t.seq, id: id, first: e.First.UnixNano(), last: e.Time.UnixNano(),
			key: t.key(e.Client, e.Tenant), who: intern(clients, whoOf(e)),
			why: intern(reasons, reasonOf(e)), topic: e.Topic, owner: e.Owner(), count: e.Count,
			several: e.Several, restored: true,
		})
	}
}

func whoOf(e *Event) who {
	w := who{id: e.Client, user: e.User, listener: e.Listener, tenant: e.Tenant}
	w.keepAlive = e.KeepAlive
	address, err := netip.ParseAddrPort(e.Address)
	if err != nil {
		w.other = e.Address
	}
	w.ip, w.port = address.Addr(), address.Port()
	return w
}

func reasonOf(e *Event) reason.Reason {
	return reason.Reason{
		Event: e.Event, Cause: e.Cause, By: e.By, Text: e.Reason, Option: e.Option, Limit: e.Limit,
		Code: e.Code, Tenant: e.ForTenant,
	}
}

// intern returns the same pointer for all equal values.
func intern[T comparable](known map[T]*T, value T) *T {
	if known[value] == nil {
		known[value] = new(value)
	}
	return known[value]
}
