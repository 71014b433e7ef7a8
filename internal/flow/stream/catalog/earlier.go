package catalog

import (
	"reflect"

	"github.com/uniomq/unio/internal/flow/flowfile"
)

// earlier has the streams and queues from before a change, by their qualified names. Those that
// have not changed are used again, because the search for the ids of their logs is expensive.
type earlier struct {
	streams map[string]*Stream
	queues  map[string]*Queue
}

func newEarlier(before *inForce) earlier {
	e := earlier{
		streams: make(map[string]*Stream, len(before.streams)),
		queues:  make(map[string]*Queue, len(before.queues)),
	}
	for _, s := range before.streams {
		e.streams[s.Qualified()] = s
	}
	for _, q := range before.queues {
		e.queues[q.Qualified()] = q
	}
	return e
}

// stream is like newStream.
func (e earlier) stream(qualified string, generation uint64, d flowfile.StreamDefinition) *Stream {
	s := e.streams[qualified]
	if s != nil && s.Generation == generation && reflect.DeepEqual(&s.Definition, &d) {
		return s
	}
	return newStream(qualified, generation, d)
}

// queue is like newQueue.
func (e earlier) queue(qualified string, generation uint64, d flowfile.QueueDefinition) *Queue {
	q := e.queues[qualified]
	if q != nil && q.Generation == generation && reflect.DeepEqual(&q.Definition, &d) {
		return q
	}
	return newQueue(qualified, generation, d)
}
