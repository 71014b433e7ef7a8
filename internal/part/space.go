package part

import "github.com/uniomq/unio/broker"

// spacer is a store on a volume, such as disk.Store.
type spacer interface {
	Space() (free, reserve uint64, ok bool)
}

// Space returns the free bytes on the volume of the broker's store, and those below which the
// broker refuses what it would have to store. ok is false if they are not known.
func Space(b *broker.Broker) (free, reserve int64, ok bool) {
	s, ok := b.Store().(spacer)
	if !ok {
		return 0, 0, false
	}
	f, r, ok := s.Space()
	return int64(f), int64(r), ok
}

// NeedsRoom reports whether the volume is so full that the broker will soon refuse clients. Data
// that was promised to nobody must then give way.
func NeedsRoom(b *broker.Broker) bool {
	free, reserve, ok := Space(b)
	return ok && free < reserve+reserve/2
}
