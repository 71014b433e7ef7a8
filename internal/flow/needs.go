package flow

import (
	"slices"

	"github.com/uniomq/unio/broker"
)

// Needs yields the requests that the flows with a user will make, as far as their definitions tell.
// For a topic with placeholders, the request has no topic, and comes with the texts around them.
func (s *Flows) Needs(yield func(q broker.Access, texts []string) bool) {
	now := s.current.Load()
	if now == nil {
		return
	}
	for _, f := range now.flows {
		if f.problem == nil && f.user.Load() != nil && !f.yieldNeeds(yield) {
			return
		}
	}
}

func (f *running) yieldNeeds(yield func(broker.Access, []string) bool) bool {
	client := f.user.Load().client
	for _, filter := range f.subscribedFilters() {
		q := broker.Access{
			Client: client, Action: broker.ActionSubscribe, Topic: []byte(f.mount + filter),
		}
		if !yield(q, nil) {
			return false
		}
	}
	for _, a := range append(slices.Clip(f.Actions), f.Failed) {
		if a == nil {
			continue
		}
		p, publishes := a.Action.(*publisher)
		if !publishes {
			continue
		}
		q := broker.Access{
			Client: client, Action: broker.ActionPublish, QoS: byte(max(p.qos, 0)),
			Retain: p.retain || p.retainOf != nil,
		}
		texts := slices.Clone(p.topic.Texts())
		texts[0] = f.mount + texts[0]
		if len(texts) == 1 {
			q.Topic = []byte(broker.DelaysOf(f.s.o.Broker).Target(texts[0]))
			texts = nil
		}
		if !yield(q, texts) {
			return false
		}
	}
	return true
}
