package world

import (
	"slices"

	"github.com/uniomq/unio/mqtt"
)

// maxAliases is how many topic aliases a client uses and accepts. It is so small that they are
// often replaced.
const maxAliases = 3

// aliases has the topic aliases of a connection.
type aliases struct {
	allowed  int      // It is how many the client may send.
	sent     []string // The alias of a topic is its index plus one.
	replaced int
	received [maxAliases + 1]string
}

// shorten gives a PUBLISH an alias, and removes its topic if the broker knows that.
func (a *aliases) shorten(p *mqtt.Publish) {
	i := slices.Index(a.sent, string(p.Topic))
	switch {
	case a.allowed == 0:
		return
	case i >= 0:
		p.Topic = nil
	case len(a.sent) < a.allowed:
		i, a.sent = len(a.sent), append(a.sent, string(p.Topic))
	default:
		i = a.replaced % a.allowed
		a.sent[i] = string(p.Topic)
		a.replaced++
	}
	p.Properties.SetTopicAlias(uint16(i + 1))
}

// topicOf returns the topic of a PUBLISH from the broker. It is empty if the alias is wrong.
func (a *aliases) topicOf(p *mqtt.Publish) string {
	alias := p.Properties.TopicAlias
	switch {
	case !p.Properties.Has(mqtt.PropTopicAlias):
		return string(p.Topic)
	case alias > maxAliases:
		return ""
	case len(p.Topic) > 0:
		a.received[alias] = string(p.Topic)
	}
	return a.received[alias]
}
