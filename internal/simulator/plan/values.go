package plan

import (
	"fmt"
	"slices"
	"time"
)

// retainedFilter matches the topics whose messages are retained.
const retainedFilter = "r/#"

// drawBridgedValues lets a client at each end of a bridge set and clear retained values, mostly
// while the link is down. Some topics have one writer, and the others both.
func (g *generator) drawBridgedValues() {
	const topics = 24
	i := slices.IndexFunc(g.Setup.Bridge,
		func(line BridgeLine) bool { return line.Pattern == retainedFilter })
	if i < 0 {
		return
	}
	prefixes := g.Setup.Bridge[i].Prefixes()
	for site, prefix := range prefixes {
		g.drawValueClients(site, prefix)
	}
	from, to := g.drawLinkOutage()
	for n := range topics {
		sites := oneOf(g, []int{0}, []int{1}, []int{0, 1}, []int{0, 1})
		change := func(site int, at time.Duration) {
			g.add(at, Step{
				Do: oneOf(g, Publish, Publish, Publish, Clear), Client: writerAt(site),
				Topic: fmt.Sprint(prefixes[site], "r/v", n), QoS: byte(g.IntN(3)), Retain: true,
				Value: g.IntN(3),
			})
		}
		if !g.oneIn(4) { // This value has crossed before the first fault.
			change(oneOf(g, sites...), g.between(time.Second, 1500*time.Millisecond))
		}
		for _, site := range sites {
			for range oneOf(g, 0, 1, 1, 1, 2, 3) {
				moment := oneOf(g, from, to, oneOf(g, append(g.moments, to)...))
				change(site, oneOf(g, g.between(from, to), g.between(from, to),
					moment-g.between(0, time.Second/2), moment+g.between(0, 3*time.Second)))
			}
		}
	}
}

func writerAt(site int) string { return fmt.Sprint("writer", site) }

// drawValueClients adds the writer of a site, and receivers that notice each repeated value.
func (g *generator) drawValueClients(site int, prefix string) {
	writer := g.drawClient(writerAt(site), site, Host)
	reader := g.drawClient(fmt.Sprint("reader", site), site, Host)
	g.Clients = append(g.Clients, *writer, *reader)
	g.add(0, Step{Do: Subscribe, Client: reader.ID, Topic: prefix + retainedFilter, QoS: 2})
	g.add(0, Step{Do: Connect, Client: reader.ID, Node: g.nodeOf(site)})
	g.add(0, Step{Do: Connect, Client: writer.ID, Node: g.nodeOf(site)})
	if g.oneIn(3) {
		g.addObject(Object{
			Kind: Stream, Name: fmt.Sprint("values", site), Site: site,
			Filter: prefix + retainedFilter,
		})
	}
}

// drawLinkOutage keeps the two brokers apart for a time, which it returns. A long cut ends the
// bridge's connection, and a short one only holds up its packets.
func (g *generator) drawLinkOutage() (from, to time.Duration) {
	from = g.between(10*time.Second, g.length()/2)
	length := oneOf(g, g.between(2*time.Second, 8*time.Second),
		g.between(20*time.Second, 25*time.Second))
	if g.options.Stock || g.Dissolves() {
		return from, from + length
	}
	g.add(from, Step{
		Do: oneOf(g, Isolate, Isolate, Isolate, Kill), Node: g.nodeOf(1), For: Duration(length),
	})
	during := g.between(from, from+length)
	switch g.IntN(4) {
	case 0:
		g.add(during, Step{
			Do: oneOf(g, Kill, PowerCut, Restart), Node: g.IntN(g.Setup.Nodes()),
			For: Duration(g.between(0, 2*time.Second)),
		})
	case 1:
		g.add(during, Step{Do: ChangeBridge, Value: SpareTopicLine | ReloadsAtOnce})
	default:
	}
	return from, from + length
}
