package broker

import (
	"encoding/binary"
	"fmt"

	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/wire"
)

// A Parcel is a message on its way to the sessions of several brokers, which form a [Cluster].
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
type Parcel struct {
	Message *store.Message
	Shards  store.ShardSet // whose stored sessions may get the message
	// Nodes are brokers whose other sessions may get it. At QoS 0 all their sessions may.
	Nodes []uint64
	// Group is the shared subscription one of whose members gets the message. All other
	// subscriptions do not get it from this Parcel. Empty: none
	Group string
	// Retain says that the message becomes the retained message of its topic. The owner of the
	// topic's shard sees to that.
	Retain bool
	// Birth orders a retained message or a will among others. It is nil for other messages, and
	// while some broker of the cluster does not know it.
	Birth *Birth
	// Served is nil unless the message was routed while some subscriptions were unknown. It then
	// has the shared subscriptions that have a Parcel of their own, and the Cluster serves the
	// others.
	Served *[]string
}

// Empty reports whether nobody may get the message.
func (p *Parcel) Empty() bool { return p.Shards.Empty() && len(p.Nodes) == 0 }

// A Parcel has the second version only if it has a Birth or Served.
const (
	parcelVersion         = 1
	extendedParcelVersion = 2
)

// These flags follow the version. The first version has only parcelRetain.
const (
	parcelRetain = 1 << iota
	parcelBirth
	parcelServed
)

// Append appends the Parcel to b, so that DecodeParcel can read it.
func (p *Parcel) Append(b []byte) []byte {
	version, flags := byte(parcelVersion), byte(0)
	if p.Retain {
		flags = parcelRetain
	}
	if p.Birth != nil {
		version, flags = extendedParcelVersion, flags|parcelBirth
	}
	if p.Served != nil {
		version, flags = extendedParcelVersion, flags|parcelServed
	}
	b = append(b, version, flags, byte(p.Message.Origin), p.Message.Hops)
	if p.Birth != nil {
		b = binary.AppendUvarint(b, p.Birth.Stamp)
		b = binary.BigEndian.AppendUint64(b, p.Birth.Client)
		b = binary.AppendUvarint(b, p.Birth.Connection)
	}
	if p.Served != nil {
		b = binary.AppendUvarint(b, uint64(len(*p.Served)))
		for _, group := range *p.Served {
			b = wire.AppendText(b, group)
		}
	}
	for _, word := range p.Shards {
		b = binary.BigEndian.AppendUint64(b, word)
	}
	b = binary.AppendUvarint(b, uint64(len(p.Nodes)))
	for _, node := range p.Nodes {
		b = binary.BigEndian.AppendUint64(b, node)
	}
	return wire.AppendMessage(wire.AppendText(b, p.Group), p.Message)
}

// DecodeParcel reads what Append has written.
//
// Deprecated: It is internal to Unio's cluster. To run a cluster, embed package unio.
func DecodeParcel(b []byte) (*Parcel, error) {
	d := wire.Decoder{P: b}
	if v := d.Byte(); v != parcelVersion && v != extendedParcelVersion && !d.Bad {
		return nil, fmt.Errorf("a parcel in version %d is not known here: it is from a newer version", v)
	}
	flags := d.Byte()
	p := &Parcel{Retain: flags&parcelRetain != 0}
	origin, hops := store.Origin(d.Byte()), d.Byte()
	if flags&parcelBirth != 0 {
		p.Birth = &Birth{Stamp: d.Uint(), Client: d.Fixed(), Connection: d.Uint()}
	}
	if flags&parcelServed != 0 {
		p.Served = new([]string)
		for n := d.Uint(); n > 0 && !d.Bad; n-- {
			*p.Served = append(*p.Served, d.Text())
		}
	}
	for i := range p.Shards {
		p.Shards[i] = d.Fixed()
	}
	for n := d.Uint(); n > 0 && !d.Bad; n-- {
		p.Nodes = append(p.Nodes, d.Fixed())
	}
	p.Group = d.Text()
	p.Message = d.Message()
	p.Message.Origin, p.Message.Hops = origin, hops
	return p, d.Err()
}
