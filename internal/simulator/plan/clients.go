package plan

import (
	"cmp"
	"fmt"
	"strings"
	"time"
)

// ShadowRequests is the filter of the requests to shadows, and ShadowAccepted what the broker
// appends to the topic of one for its response.
const (
	ShadowRequests = "$aws/things/+/shadow/update"
	ShadowAccepted = "/accepted"
)

// statusFilter matches the states and the wills of all devices.
const statusFilter = "status/+"

// BackendPrefix begins the id of a client of the host that may publish into tenants.
const BackendPrefix = "backend"

func (g *generator) drawClients() {
	count := cmp.Or(g.options.Clients, oneOf(g, 30, 30, 30, 60, 60, 100, 200, 300))
	// Many clients are there to meet the faults. The traffic between two faults finds little, and
	// costs most of the CPU time, so it is that of a few clients in each plan.
	const talkers = 24
	pace := time.Duration(max(count/talkers, 1)) * time.Second
	g.filters = make(map[string][]Step)
	for _, o := range g.Objects {
		for n := range oneOf(g, 0, 1, 2, 3, 4) {
			g.drawReader(&o, fmt.Sprint(o.Name, "-", n))
		}
	}
	if g.Setup.Tenants {
		g.drawBackend()
	}
	for n := len(g.Clients); n < count; n++ {
		c := g.drawClient(fmt.Sprint("c", n), g.IntN(len(g.Setup.Sites)), oneOf(g, g.spaces...))
		if g.oneIn(2) {
			c.Device, c.StatusQoS = true, oneOf[byte](g, 0, 1, 1, 1, 2)
			if c.Version == 5 && c.Persistent && g.oneIn(2) {
				c.WillDelay = oneOf(g, 3, 8)
			}
		}
		subscriptions := g.drawSubscriptions(c)
		isMember := len(subscriptions) > 0 && strings.HasPrefix(subscriptions[0].Topic, "$share/")
		if isMember && !c.Persistent { // It is likely to leave with a message in hand.
			c.AckDelay = Duration(oneOf(g, 0, 100*time.Millisecond, 400*time.Millisecond))
		}
		if g.hasShadow(c) {
			subscriptions = append(subscriptions,
				Step{Topic: shadowOf(c) + ShadowAccepted, QoS: g.qos()})
		}
		g.live(c, subscriptions)
		if g.IntN(3) > 0 {
			g.drawMessages(c, oneOf(g, pace, 4*pace, 4*pace, 15*pace))
		}
	}
}

// hasShadow picks a tenth of the clients, by the last digit of their ids.
func (g *generator) hasShadow(c *Client) bool {
	return g.Setup.Shadows && c.Space != Mounted && strings.HasSuffix(c.ID, "0")
}

// shadowOf returns the topic on which a client updates its own shadow.
func shadowOf(c *Client) string { return strings.Replace(ShadowRequests, "+", c.ID, 1) }

// drawClient returns a client that is not in the plan yet.
func (g *generator) drawClient(id string, site int, space Space) *Client {
	c := &Client{
		ID: id, Site: site, Space: space, Version: oneOf[byte](g, 3, 4, 4, 4, 5, 5, 5, 5),
		Persistent: g.oneIn(2), KeepAlive: oneOf(g, 20, 60, 60), Resubscribes: g.oneIn(2),
		Forgets: g.oneIn(4),
	}
	if c.Version == 5 {
		c.ReceiveMaximum = oneOf(g, 0, 0, 1, 5)
		c.Labels, c.Aliases = !g.oneIn(3), g.oneIn(3)
	}
	if c.Version == 5 && c.Persistent {
		c.Expiry = oneOf(g, 10, 3600, 3600, 3600, 86400)
	}
	if g.oneIn(12) {
		c.AckDelay = Duration(oneOf(g, 20*time.Millisecond, 100*time.Millisecond))
	}
	return c
}

// drawSubscriptions returns steps without a time. Their filters overlap only before MQTT 5.0, where
// a client gets one copy of a message for all of them.
func (g *generator) drawSubscriptions(c *Client) []Step {
	family := g.family()
	filters := []string{g.topicIn(family)}
	switch n := g.IntN(60); {
	case n < 20:
		return nil
	case n < 26:
		filters[0] = g.wideFilter(family)
	case n < 27:
		return []Step{{Topic: oneOf(g, "#", "+/3", "+/+"), QoS: g.qos()}}
	case n < 32 && g.withShared:
		return []Step{{Topic: "$share/g/" + family + "/#", QoS: oneOf[byte](g, 1, 1, 2)}}
	}
	others := []string{"r/#", g.topicIn("r"), g.topicIn("r"), statusFilter, "out/#"}
	if g.oneIn(4) {
		filters = append(filters, oneOf(g, others...))
	}
	if c.Version < 5 && g.oneIn(6) {
		qos, wide := g.qos(), family+"/#"
		if filters[0] != wide {
			return []Step{{Topic: filters[0], QoS: qos}, {Topic: wide, QoS: qos}}
		}
	}
	var steps []Step
	for _, filter := range filters {
		s := Step{Topic: filter, QoS: g.qos()}
		if c.Version == 5 && g.oneIn(3) {
			s.NoLocal, s.RetainHandling = g.oneIn(2), byte(g.IntN(3))
		}
		steps = append(steps, s)
	}
	return steps
}

func (g *generator) qos() byte { return oneOf[byte](g, 0, 1, 1, 1, 2, 2) }

// drawReader adds a client that reads a stream, works for a queue, or gets the results of a flow.
func (g *generator) drawReader(o *Object, id string) {
	c := g.drawClient(id, o.Site, o.Space)
	s := Step{QoS: oneOf[byte](g, 1, 1, 2)}
	switch {
	case o.Kind == Flow && o.Mode != Republish:
		return
	case o.Kind == Flow:
		s.Topic = o.OutputPrefix() + "#"
	case o.Kind == Queue:
		s.Topic = oneOf(g, "$queue/"+o.Name, "$queue/"+o.Name+"/"+o.Filter)
		c.Persistent, c.Crashes = c.Persistent && g.oneIn(3), g.oneIn(5)
		c.Rejects = c.Version == 5 && !c.Crashes
		if g.oneIn(2) { // It is likely to have a job in hand when it leaves.
			c.AckDelay = Duration(oneOf(g, 20*time.Millisecond, 100*time.Millisecond))
		}
		if g.oneIn(16) {
			c.Glances, s.QoS = true, 0
		}
	case o.Keep > 0:
		s.Topic = fmt.Sprintf("$history/%d/%s", oneOf(g, o.Keep, o.Keep/2+1), o.Filter)
	case c.Version == 5 && !c.Persistent && o.Partitions == 0 && g.oneIn(2):
		c.Bookmarks, s.Topic, s.Offset, s.QoS = true, "$stream/"+o.Name, "earliest", 2
	case c.Version == 5 && g.oneIn(2):
		s.Topic, s.Offset = "$stream/"+o.Name, oneOf(g, "", "latest", "earliest")
		if o.Filter == "#" && g.oneIn(2) {
			s.Topic += "/" + g.wideFilter(g.family())
		}
	default:
		s.Topic = oneOf(g, "$s/earliest/", "$s/latest/") + o.Filter
	}
	if o.Kind == Stream {
		c.AckDelay /= 10 // Otherwise it would never reach the end of a long stream.
	}
	if !c.Persistent {
		c.Expiry = 0
	}
	g.live(c, []Step{s})
}

// drawBackend adds a client of the host that publishes into both tenants.
func (g *generator) drawBackend() {
	c := g.drawClient(BackendPrefix, g.IntN(len(g.Setup.Sites)), Host)
	g.live(c, nil)
	for at := time.Second; at < g.length(); at += g.between(0, time.Second) {
		topic := oneOf(g, QuietTenant, NoisyTenant).Prefix() + g.topicIn(g.family())
		g.add(at, Step{Do: Publish, Client: c.ID, Topic: topic, QoS: 1})
	}
}

// live adds a client to the plan, with its comings and goings and the changes of its subscriptions.
func (g *generator) live(c *Client, subscriptions []Step) {
	g.Clients = append(g.Clients, *c)
	at := g.between(0, oneOf(g, 2*time.Second, 2*time.Second, 2*time.Second, g.length()/2))
	for _, s := range subscriptions {
		s.Do, s.Client = Subscribe, c.ID
		g.add(at, s)
		if !strings.HasPrefix(s.Topic, "$") {
			g.filters[c.ID] = append(g.filters[c.ID], s)
			g.drawChange(s, g.between(at, g.length()))
		}
	}
	stays := oneOf(g, 15*time.Second, time.Minute, time.Minute, 10*time.Minute)
	action := Connect
	for at < g.length() {
		g.add(at, Step{Do: action, Client: c.ID, Node: g.nodeOf(c.Site)})
		at += g.between(stays/10, 2*stays)
		action = oneOf(g, Connect, Connect, Connect, Connect, TakeOver, TakeOver)
		if action == Connect {
			leave := oneOf(g, Disconnect, Disconnect, AskForWill, Close, Close, FallSilent)
			g.add(at, Step{Do: leave, Client: c.ID})
			at += oneOf(g, 0, g.between(0, time.Second), g.between(0, 40*time.Second))
		}
		if c.mayStartClean() && g.oneIn(10) {
			action = StartClean
		}
	}
}

// mayStartClean is false for MQTT 3.1, whose client is not told whether it still has a session.
func (c *Client) mayStartClean() bool { return c.Persistent && c.Version > 3 }

// drawChange sometimes interrupts a subscription at a time, or gives it another QoS.
func (g *generator) drawChange(s Step, at time.Duration) {
	switch {
	case g.oneIn(6):
		g.add(at, Step{Do: Unsubscribe, Client: s.Client, Topic: s.Topic})
		g.add(at+g.between(0, g.length()/2), s)
	case s.QoS > 0 && g.oneIn(6):
		s.QoS = 3 - s.QoS
		g.add(at, s)
	}
}

func (g *generator) drawMessages(c *Client, interval time.Duration) {
	qos := g.qos()
	for at := g.between(0, 2*interval); at < g.length(); at += g.between(0, 2*interval) {
		s := g.message(c, g.family(), oneOf(g, qos, qos, g.qos()))
		switch n := g.IntN(100); {
		case n < 5:
			s = g.message(c, "r", s.QoS)
			if g.oneIn(6) {
				s.Do = Clear
			}
		case n < 8:
			s.Repeat = oneOf(g, 2, 2, 5, 30)
		case n < 12 && g.Setup.Delayed:
			s.Delay, s.Repeat = 1+g.IntN(15), oneOf(g, 0, 0, 0, 5)
		case n < 50 && g.hasShadow(c):
			s.Topic = shadowOf(c)
		case n >= 98:
			s.Poison = true
		case n >= 94:
			s.Padding = oneOf(g, 300, 300, 5000, 70_000)
		}
		if c.Version == 5 && s.Delay == 0 && s.Topic != shadowOf(c) && g.oneIn(8) {
			s.Expiry = oneOf(g, 5, 5, 86400)
		}
		g.add(at.Truncate(g.beat), s)
	}
}

func (g *generator) message(c *Client, family string, qos byte) Step {
	return Step{
		Do: Publish, Client: c.ID, Topic: g.topicIn(family), QoS: qos, Retain: family == "r",
		Value: g.IntN(3),
	}
}
