package plan

import (
	"slices"
	"time"
)

// AskTopic is the topic of direct messages. Nothing else is published to it.
const AskTopic = "asked"

// drawAsks has the operator send direct messages, at ordinary times and around the faults. They
// take a place in their client's queue, which the checks do not count. So there are none with tiny
// queues, or for a client that acknowledges late.
func (g *generator) drawAsks() {
	clients := slices.DeleteFunc(slices.Clone(g.Clients),
		func(c Client) bool { return c.AckDelay > 0 })
	if g.Setup.HasTinyQueues() || len(clients) == 0 || g.options.Stock {
		return
	}
	for range oneOf(g, 0, 10, 30) {
		c := oneOf(g, clients...)
		at := g.between(time.Second, g.length())
		if len(g.moments) > 0 && g.oneIn(2) {
			at = oneOf(g, g.moments...) + g.between(0, 2*time.Second) - time.Second
		}
		node := g.IntN(g.Setup.Sites[c.Site]) + c.Site*g.Setup.Sites[0]
		g.add(at, Step{Do: BeAsked, Client: c.ID, Node: node})
	}
}
