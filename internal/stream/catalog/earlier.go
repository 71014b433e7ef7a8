package catalog

import (
	"reflect"

	"github.com/uniomq/unio/internal/stream/logspec"
)

// earlier has the sorted streams and queues from before a change. Those that have not changed are
// used again, so the watchers of the Catalog can tell them by their address.
type earlier struct {
	streams []*Stream
	queues  []*Queue
}

// stream is like newStream.
func (e earlier) stream(qualified string, generation uint64, d logspec.StreamDefinition) *Stream {
	tenant, name := split(qualified)
	s := find(e.streams, tenant, name)
	if s != nil && s.Generation == generation && reflect.DeepEqual(&s.Definition, &d) {
		return s
	}
	return newStream(qualified, generation, d)
}

// queue is like newQueue.
func (e earlier) queue(qualified string, generation uint64, d logspec.QueueDefinition) *Queue {
	tenant, name := split(qualified)
	q := find(e.queues, tenant, name)
	if q != nil && q.Generation == generation && reflect.DeepEqual(&q.Definition, &d) {
		return q
	}
	return newQueue(qualified, generation, d)
}
