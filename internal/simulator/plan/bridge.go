package plan

import "time"

// ChangeBridge is a reload with another definition of the bridge, which forwards the same messages
// and must keep its queue. Step.Value is a sum of the differences from the first definition.
const ChangeBridge Action = "change-bridge"

// The differences.
const (
	OtherKeepAlive = 1 << iota
	SpareTopicLine // It is the first line, and matches no message.
	// ReloadsAtOnce ends the bridge's connection. Otherwise a change waits until that has ended.
	ReloadsAtOnce
)

// drawBridgeChanges changes half of the bridges, mostly while the other broker is down and their
// queues fill.
func (g *generator) drawBridgeChanges() {
	if len(g.Setup.Bridge) == 0 || g.options.Stock || g.oneIn(2) {
		return
	}
	differences := 0
	for range oneOf(g, 1, 1, 2) {
		at := g.between(10*time.Second, g.length())
		switch {
		case g.oneIn(2):
			before, after := g.between(time.Second, 5*time.Second), g.between(0, 2*time.Second)
			g.add(at-before, Step{Do: Kill, Node: g.nodeOf(1), For: Duration(before + after)})
		case len(g.moments) > 0:
			at = oneOf(g, g.moments...) + g.between(-time.Second, time.Second)
		}
		differences ^= oneOf(g, OtherKeepAlive, SpareTopicLine)
		g.add(at, Step{Do: ChangeBridge, Value: differences | oneOf(g, 0, ReloadsAtOnce)})
		g.drawCrossfire(at)
	}
}
