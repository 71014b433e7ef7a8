// Package unserved notices clients that use topic prefixes which other brokers give a meaning. To
// Unio these are ordinary topics, so such clients get no error, and no messages.
package unserved

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

const delayed = "$delayed/"

var remedies = map[string]string{
	"$queue/":     "for a shared subscription, use $share/GROUP/",
	"$stream/":    "to get missed messages, use a persistent session",
	"$exclusive/": "to deliver each message to one client, use $share/GROUP/",
	delayed:       "the message does not reach the topic after the delay",
}

const (
	maxUses = 64  // a further one replaces the oldest
	maxID   = 256 // bytes
)

// A Use is that of one prefix by one client.
type Use struct {
	Client, Prefix string
	Count          int
	Last           time.Time
}

// Advice says what is wrong.
func (u Use) Advice() string {
	return "Unio treats " + u.Prefix + " as an ordinary topic: " + remedies[u.Prefix]
}

// Uses has the latest uses. The zero value is empty.
type Uses struct {
	mu  sync.Mutex
	all []Use // the oldest first
}

// List returns a copy of them.
func (s *Uses) List() []Use {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.all)
}

func (s *Uses) note(id, prefix string) {
	u := Use{strings.Clone(id[:min(len(id), maxID)]), strings.Clone(prefix), 1, time.Now()}
	s.mu.Lock()
	defer s.mu.Unlock()
	same := func(old Use) bool { return old.Client == u.Client && old.Prefix == prefix }
	if i := slices.IndexFunc(s.all, same); i >= 0 {
		u.Count += s.all[i].Count
		s.all = slices.Delete(s.all, i, i+1)
	} else if len(s.all) == maxUses {
		s.all = slices.Delete(s.all, 0, 1)
	}
	s.all = append(s.all, u)
}

// Subscribed is the broker's event.
func (s *Uses) Subscribed(c *broker.Client, filter string, _ byte) {
	if !strings.HasPrefix(filter, "$") {
		return
	}
	prefix := filter[:strings.IndexByte(filter, '/')+1]
	if prefix != delayed && remedies[prefix] != "" {
		s.note(c.ID, prefix)
	}
}

// Beside returns an Interceptor that is other, and also notices delayed messages. The topics of
// other must begin with $. An Interceptor of its own would slow down all messages.
func (s *Uses) Beside(other broker.Blocking) broker.Interceptor { return &beside{other, s} }

type beside struct {
	broker.Blocking
	uses *Uses
}

// Concerns implements broker.Selective.
func (b *beside) Concerns(topic []byte) bool {
	return len(topic) > 0 && topic[0] == '$' && (isDelayed(topic) || b.Blocking.Concerns(topic))
}

// Intercept implements broker.Interceptor.
func (b *beside) Intercept(from broker.Source, p *mqtt.Publish) error {
	if !isDelayed(p.Topic) {
		return b.Blocking.Intercept(from, p)
	}
	if from.Client != nil {
		b.uses.note(from.Client.ID, delayed)
	}
	return nil
}

func isDelayed(topic []byte) bool { return bytes.HasPrefix(topic, []byte(delayed)) }
