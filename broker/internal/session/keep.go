package session

import "github.com/uniomq/unio/store"

// kept is a delivery of a shared subscription that is in flight at QoS 1. If the session ends
// before the client has acknowledged the message, another member of the group gets it. A kept is
// used again after the acknowledgement, so that usually nothing is allocated.
type kept struct {
	delivery store.Delivery
	// used if delivery.Message is nil; its topic, payload and properties are in body
	message store.Message
	topic   int // the topic is body[:topic]
	payload int // the payload is body[topic:payload]; the properties follow
	body    []byte
}

// Limits for the kept deliveries that a session holds for later use.
const (
	keptSpare = 16      // number
	keptBytes = 1 << 10 // bytes of the body of each
)

// Keep keeps a delivery of a shared subscription that was just sent at QoS 1. It is for sessions
// that are not stored. If d.Message is nil, Keep copies the message from m and topic.
func (o *Outbound) Keep(d *store.Delivery, m *store.Message, topic []byte) {
	u := o.use()
	if u.kept == nil {
		u.kept = make(map[uint16]*kept)
	}
	var k *kept
	if last := len(u.spare) - 1; last >= 0 {
		k, u.spare = u.spare[last], u.spare[:last]
	} else {
		k = new(kept)
	}
	k.delivery = *d
	k.delivery.State = store.Sent
	if d.Message == nil {
		k.body = append(append(append(k.body[:0], topic...), m.Payload...), m.Properties...)
		k.topic, k.payload, k.message = len(topic), len(topic)+len(m.Payload), *m
		k.message.Payload, k.message.Properties = nil, nil
	}
	u.kept[d.PacketID] = k
	if u.meter != nil {
		u.chargeKept(k)
	}
}

// unkeep forgets the delivery with a packet id, if Keep has kept one.
func (u *used) unkeep(id uint16) {
	k := u.kept[id]
	if k == nil {
		return
	}
	delete(u.kept, id)
	if u.meter != nil {
		u.refundKept(k)
	}
	if len(u.spare) < keptSpare && cap(k.body) <= keptBytes {
		k.delivery, k.message = store.Delivery{}, store.Message{}
		u.spare = append(u.spare, k)
	}
}

// take returns the delivery, with its message.
func (k *kept) take() store.Delivery {
	d := k.delivery
	if d.Message == nil {
		m := k.message
		m.Topic, m.Payload, m.Properties =
			string(k.body[:k.topic]), k.body[k.topic:k.payload:k.payload], k.body[k.payload:]
		d.Message = &m
	}
	return d
}

// Orphans returns the deliveries of shared subscriptions that are left when a session ends. It is
// for sessions that are not stored. First come those in flight at QoS 1, then those that wait, each
// in order. The Session must not be used any more.
func (o *Outbound) Orphans() (all []store.Delivery) {
	u := o.used
	if u == nil {
		return nil
	}
	for i := range u.flights[u.head:] {
		f := &u.flights[u.head+i]
		if k := u.kept[f.id]; f.state == store.Sent && k != nil {
			all = append(all, k.take())
		}
	}
	for i := range u.queue.Len() {
		if d := u.queue.At(i); d.Group != "" {
			all = append(all, *d)
		}
	}
	return all
}
