package routing

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// Messages that a publisher sends together mostly go to the same places. They share one flight, and
// so one frame, one transaction and one reply.

const (
	batchLevel    = 3
	batchMessages = 32
	batchBytes    = 32 << 10
)

// SendAll implements an optional method of broker.Cluster.
func (n *Node) SendAll(all []*broker.Parcel, done func(error)) {
	n.do(func() {
		for len(all) > 0 {
			f := &flight{parcel: all[0], source: n.id}
			if n.level >= batchLevel {
				f.more = followers(all[0], all[1:])
			}
			all = all[f.messages():]
			n.dispatch(f, func(err error) {
				for range f.messages() {
					done(err)
				}
			})
		}
	})
}

// followers returns the first messages of next, as far as they can share the flight of a Parcel.
func followers(first *broker.Parcel, next []*broker.Parcel) (more []*store.Message) {
	if first.Retain || first.Group != "" {
		return nil
	}
	size := first.Message.Size()
	for _, p := range next[:min(len(next), batchMessages-1)] {
		m := p.Message
		if size += m.Size(); size > batchBytes || p.Retain || p.Group != "" ||
			p.Shards != first.Shards || !slices.Equal(p.Nodes, first.Nodes) ||
			m.Origin != first.Message.Origin || m.ClientID != first.Message.ClientID {
			break
		}
		more = append(more, m)
	}
	return more
}

func (f *flight) messages() int { return 1 + len(f.more) }

// batched puts the further messages of a flight before its frame, if there are any.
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
