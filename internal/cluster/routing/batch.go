package routing

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Messages that a publisher sends together mostly go to the same destinations. They share one
// transfer, and so one frame, one transaction and one reply.
//
// A transfer is what outbound retries until all its destinations have it.

const batchBytes = 32 << 10

// batchMessages is how many Parcels share one frame at most. Only the simulator gets a smaller size
// than the first one, so that it reaches the limit.
func batchMessages() int { return sizes.Choose("batch of parcels", 32, 2) }

// SendAll sends Parcels at QoS 1 or 2 in their order, and calls done once for each when its
// destinations have it, or with an error. Consecutive Parcels for the same destinations share a
// transfer.
func (n *Node) SendAll(all []*broker.Parcel, done func(error)) {
	n.outbound.locked(func() {
		for len(all) > 0 {
			t := &transfer{parcel: all[0], more: followers(all[0], all[1:]), source: n.view.id}
			all = all[t.messages():]
			// dispatch numbers and sends the transfer, and reports its end once for all its
			// messages.
			n.outbound.dispatch(t, func(err error) {
				for range t.messages() {
					done(err)
				}
			})
		}
	})
}

// followers returns the messages of the leading Parcels of next that can travel in one frame with
// first: those of the same publisher for the same destinations, up to batchMessages and batchBytes.
func followers(first *broker.Parcel, next []*broker.Parcel) (more []*store.Message) {
	if !canShareTransfer(first) {
		return nil
	}
	size := first.Message.Size()
	for _, p := range next[:min(len(next), batchMessages()-1)] {
		m := p.Message
		size += m.Size()
		// The frame has the Origin only once. Timeouts and wills look only at the ClientID of a
		// transfer's first message.
		if size > batchBytes || !canShareTransfer(p) ||
			p.Shards != first.Shards || !slices.Equal(p.Nodes, first.Nodes) ||
			m.Origin != first.Message.Origin || m.ClientID != first.Message.ClientID {
			break
		}
		more = append(more, m)
	}
	return more
}

// canShareTransfer reports whether a Parcel has nothing but a message and its destinations. A batch
// has no space for the other fields.
func canShareTransfer(p *broker.Parcel) bool {
	return !p.Retain && p.Group == "" && p.Birth == nil && p.Served == nil
}

func (t *transfer) messages() int { return 1 + len(t.more) }

// batched puts the further messages of a batch before the frame that has its first message and its
// destinations. Without further messages it returns the frame as it is.
func batched(more []*store.Message, frame []byte) []byte {
	if len(more) == 0 {
		return frame
	}
	b := make([]byte, 0, min(batchBytes, (1+len(more))*len(frame)))
	b = append(b, frameBatch, byte(len(more)))
	for _, m := range more {
		b = wire.AppendSized(b, m)
	}
	return append(b, frame...)
}

func readBatch(d *wire.Decoder) []*store.Message {
	more := make([]*store.Message, d.Byte())
	for i := range more {
		more[i] = d.Sized()
	}
	return more
}
