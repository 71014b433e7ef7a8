package acl

import (
	"hash/maphash"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/topic"
)

// maxAnswers is how many answers about publishing are cached for a client.
const maxAnswers = 64

// Answers caches what a server has said about the single requests of one client. What it was not
// asked is denied. The zero value is ready.
type Answers struct {
	mu        sync.Mutex
	published []publishAnswer
	standing  []standingAnswer // at most MaxGrant, because a delivery looks at all
}

type publishAnswer struct {
	key   uint64
	says  Say
	stale bool
}

// standingAnswer is about the will or a subscription.
type standingAnswer struct {
	action       broker.Action
	share, topic string
	qos          byte
	retain       bool
	says         Say
}

var answerSeed = maphash.MakeSeed()

// findPublished returns the key of a request, and its index or -1.
func (a *Answers) findPublished(q *broker.Access) (key uint64, i int) {
	key = maphash.Bytes(answerSeed, q.Topic) + uint64(q.QoS)<<1
	if q.Retain {
		key++
	}
	return key, slices.IndexFunc(a.published, func(p publishAnswer) bool { return p.key == key })
}

func (a *Answers) findStanding(q *broker.Access) int {
	return slices.IndexFunc(a.standing, func(s standingAnswer) bool {
		return s.action == q.Action && s.share == q.Share && s.topic == string(q.Topic)
	})
}

// Has reports whether there is an answer, and whether it needs no refresh.
func (a *Answers) Has(q broker.Access) (says Say, found, fresh bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if q.Action == broker.ActionPublish {
		if _, i := a.findPublished(&q); i >= 0 {
			return a.published[i].says, true, !a.published[i].stale
		}
	} else if i := a.findStanding(&q); i >= 0 && q.QoS <= a.standing[i].qos {
		return a.standing[i].says, true, true
	}
	return SaysNo, false, false
}

// Put caches an answer.
func (a *Answers) Put(q broker.Access, says Say) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if q.Action != broker.ActionPublish {
		next := standingAnswer{q.Action, q.Share, string(q.Topic), q.QoS, q.Retain, says}
		// If a higher QoS is not allowed, the present subscription stays.
		if i := a.findStanding(&q); i >= 0 && says == SaysYes {
			a.standing[i] = next
		} else if i < 0 && len(a.standing) < MaxGrant {
			a.standing = append(a.standing, next)
		}
		return
	}
	key, i := a.findPublished(&q)
	switch next := (publishAnswer{key: key, says: says}); {
	case i >= 0:
		a.published[i] = next
	case len(a.published) < maxAnswers:
		a.published = append(a.published, next)
	default: // not the oldest: a device that cycles through 65 topics would always miss
		a.published[rand.IntN(maxAnswers)] = next
	}
}

// Forget drops the answer about a subscription.
func (a *Answers) Forget(share, filter string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	q := broker.Access{Action: broker.ActionSubscribe, Share: share, Topic: []byte(filter)}
	if i := a.findStanding(&q); i >= 0 {
		a.standing = slices.Delete(a.standing, i, i+1)
	}
}

// Refresh marks the answers about publishing as stale, and asks again about the others.
func (a *Answers) Refresh(ask func(broker.Access) (Say, error)) (changed bool, _ error) {
	a.mu.Lock()
	for i := range a.published {
		a.published[i].stale = true
	}
	all := slices.Clone(a.standing)
	a.mu.Unlock()
	for _, s := range all {
		says, err := ask(broker.Access{
			Action: s.action, Share: s.share, Topic: []byte(s.topic), QoS: s.qos, Retain: s.retain,
		})
		if err != nil {
			return changed, err
		}
		a.mu.Lock()
		if i := slices.Index(a.standing, s); i >= 0 && says != s.says {
			a.standing[i].says, changed = says, true
		}
		a.mu.Unlock()
	}
	return changed, nil
}

// say decides without asking. a may be nil.
func (a *Answers) say(q *broker.Access) Say {
	switch {
	case a == nil:
		return SaysNothing
	case q.Source: // it was allowed when the broker accepted the message
		return SaysYes
	case q.Action != broker.ActionReceive:
		says, _, _ := a.Has(*q)
		return says
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	for i := range a.standing {
		s := &a.standing[i]
		if s.action == broker.ActionSubscribe && s.says == SaysYes &&
			topic.Match(s.topic, q.Topic) {
			return SaysYes
		}
	}
	return SaysNothing
}
