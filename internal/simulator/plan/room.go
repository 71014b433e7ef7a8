package plan

import (
	"fmt"
	"slices"
	"time"
)

// LittleRoom lets another program fill the disks of the node's site for Step.For, so far that
// queues have Step.Value bytes of room. No disk is full, so it must disturb nobody, and excuses
// only the oldest messages of a queue above its floor, and gaps in the streams of tenants.
const LittleRoom Action = "little-room"

// backlogTopic gets the bursts that take queues beyond their floors.
const backlogTopic = "a/1"

// drawBacklogs takes each kind of queue beyond a low floor. It adds subscribers that are away or
// slow, and outages of the bridge and of the webhook, each with a burst.
func (g *generator) drawBacklogs() {
	if g.Setup.Floor == 0 {
		return
	}
	outage := func(s Step) {
		at, length := g.between(5*time.Second, g.length()*2/3), g.between(0, 10*time.Second)
		s.For = Duration(length + 2*time.Second)
		g.add(at, s)
		g.drawBurst(at + g.between(0, length))
	}
	for n := range 4 {
		c := g.drawClient(fmt.Sprint("laggard", n), g.IntN(len(g.Setup.Sites)), Host)
		if !c.Persistent || g.oneIn(2) {
			c.AckDelay = Duration(oneOf(g, 20*time.Millisecond, 100*time.Millisecond))
		}
		filter := oneOf(g, backlogTopic, backlogTopic, statusFilter)
		g.live(c, []Step{{Topic: filter, QoS: oneOf[byte](g, 1, 2)}})
		at := g.between(5*time.Second, g.length())
		if c.AckDelay == 0 {
			g.add(at, Step{Do: oneOf(g, Disconnect, Close, FallSilent), Client: c.ID})
		}
		g.drawBurst(at + g.between(0, time.Second))
	}
	if len(g.Setup.Bridge) > 0 && !g.Dissolves() && g.oneIn(2) {
		outage(Step{Do: oneOf(g, Kill, Isolate), Node: g.nodeOf(1)})
	}
	hasWebhook := slices.ContainsFunc(g.Objects,
		func(o Object) bool { return o.Kind == Flow && o.Mode != Republish })
	if hasWebhook && g.oneIn(2) {
		outage(Step{Do: oneOf(g, TargetRefuses, TargetHangs)})
	}
}

// drawBurst makes a client send more messages at once than a window and a floor hold together.
func (g *generator) drawBurst(at time.Duration) {
	const window = 20
	hosts := slices.DeleteFunc(slices.Clone(g.Clients),
		func(c Client) bool { return c.Space != Host || c.Crashes || c.Glances })
	c := oneOf(g, hosts...)
	s := g.message(&c, "a", oneOf[byte](g, 1, 2))
	s.Topic, s.Repeat = backlogTopic, window+g.Setup.Floor+g.IntN(window)
	g.add(at, s)
}

// drawShortages leaves the queues of half of the plans with a low floor little room on the disk,
// and often in memory too.
func (g *generator) drawShortages() {
	if g.Setup.Floor == 0 || g.oneIn(2) {
		return
	}
	g.Setup.QueueMemory = oneOf(g, 0, 1, 20_000)
	for site := range g.Setup.Sites {
		at := oneOf(g, 0, g.between(0, g.length()/2))
		g.add(at, Step{
			Do: LittleRoom, Node: g.nodeOf(site), Value: oneOf(g, 0, 0, 4000),
			For: Duration(oneOf(g, g.length()-at, g.between(5*time.Second, g.length()-at))),
		})
	}
}
