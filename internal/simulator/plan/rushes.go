package plan

import (
	"fmt"
	"slices"
	"time"
)

// drawRushes makes many clients do the same thing at once, mostly as a fault begins or ends.
func (g *generator) drawRushes() {
	for n, moment := range append(g.moments, g.between(3*time.Second, g.length())) {
		rush := func(oneIn int, step func(c *Client) Step) {
			if !g.oneIn(oneIn) {
				return
			}
			at := moment + g.between(-300*time.Millisecond, 700*time.Millisecond)
			spread := oneOf(g, 0, 600*time.Millisecond, 600*time.Millisecond, 3*time.Second)
			for _, c := range g.Clients {
				if !g.oneIn(3) {
					continue
				}
				s := step(&c)
				if s.Delay > 0 { // Devices send their reminders one by one, for the same moment.
					g.add(at-time.Duration(s.Delay)*time.Second, s)
				} else {
					g.add(at+g.between(0, spread), s)
				}
			}
		}
		rush(4, func(c *Client) Step {
			return Step{
				Do: oneOf(g, Connect, TakeOver, TakeOver), Client: c.ID,
				Node: g.nodeOf(c.Site),
			}
		})
		rush(2, func(c *Client) Step {
			s := g.message(c, "r", 1+byte(g.IntN(2)))
			s.Topic = fmt.Sprintf("r/%d-%d", n, g.IntN(topicsPerFamily)) // Nobody changes it later.
			return s
		})
		if !g.oneIn(3) {
			g.drawCrossfire(moment)
		}
		if g.Setup.Delayed {
			rush(10, func(c *Client) Step {
				s := g.message(c, "a", 1)
				s.Delay = 2 + g.IntN(10)
				return s
			})
		}
	}
}

// drawCrossfire makes some clients publish so densely around a moment that a fault finds exchanges
// in each of their stages.
func (g *generator) drawCrossfire(moment time.Duration) {
	const publishers, messages = 4, 10
	for range publishers {
		c, qos := oneOf(g, g.Clients...), oneOf[byte](g, 1, 2, 2)
		spread := oneOf(g, 20*time.Millisecond, 20*time.Millisecond, time.Second, 3*time.Second)
		for range messages {
			g.add(moment+g.between(-spread/2, spread), g.message(&c, g.family(), qos))
		}
	}
}

// drawLastWords makes some clients send one kind of request just before each crash. Any later sync
// would also store what the server has acknowledged too early.
func (g *generator) drawLastWords() {
	const speakers = 6
	crashes := []Action{Kill, KillAll, PowerCut, Blackout}
	roundTrip := 4*time.Duration(g.Setup.Latency) + 4*time.Duration(g.Setup.SyncTime)
	for _, crash := range slices.Clone(g.Steps) {
		if !slices.Contains(crashes, crash.Do) {
			continue
		}
		say := oneOf(g, g.changeSubscription, g.changeRetained, g.changeSession, g.addMessage)
		if g.oneIn(2) {
			g.hush(time.Duration(crash.At))
		}
		for range speakers {
			c := oneOf(g, g.Clients...)
			say(&c, time.Duration(crash.At)-g.between(0, oneOf(g, 2*roundTrip, time.Second)))
		}
	}
}

// hush removes what clients do in the last seconds before a time. Each sync of theirs would also
// store the last words.
func (g *generator) hush(until time.Duration) {
	g.Steps = slices.DeleteFunc(g.Steps, func(s Step) bool {
		at := time.Duration(s.At)
		return s.Client != "" && s.Do != Subscribe && until-2*time.Second < at && at <= until
	})
}

// drawDepartures lets some devices go down together with a node, and stay away. Those that connect
// again at once would not need their wills.
func (g *generator) drawDepartures() {
	ends := []Action{Kill, PowerCut, Pause, Isolate, Restart, StopAll}
	for _, fault := range slices.Clone(g.Steps) {
		if !slices.Contains(ends, fault.Do) || fault.Do != StopAll && g.oneIn(2) {
			continue
		}
		for _, c := range g.Clients {
			if c.Device && g.oneIn(4) {
				g.Steps = slices.DeleteFunc(g.Steps,
					func(s Step) bool { return s.Client == c.ID && s.At >= fault.At })
				g.add(time.Duration(fault.At), Step{Do: FallSilent, Client: c.ID})
			}
		}
	}
}

// changeSubscription makes a client end one of its subscriptions at a time, or renew it then.
func (g *generator) changeSubscription(c *Client, at time.Duration) {
	if len(g.filters[c.ID]) == 0 {
		return
	}
	s := oneOf(g, g.filters[c.ID]...)
	end := Step{Do: Unsubscribe, Client: c.ID, Topic: s.Topic}
	if g.oneIn(3) {
		g.add(at, end)
		return
	}
	g.add(at-2*time.Second, end)
	g.add(at, s)
}

// changeRetained makes a client replace or clear a retained message of its own at a time.
func (g *generator) changeRetained(c *Client, at time.Duration) {
	s := g.message(c, "r", oneOf[byte](g, 1, 2))
	s.Topic = "r/" + c.ID
	g.add(at-2*time.Second, s)
	s.Do = oneOf(g, Publish, Clear)
	if s.Do == Clear && g.oneIn(2) { // The acknowledged one then finds nothing to change.
		unacknowledged := s
		unacknowledged.QoS = 0
		g.add(at-time.Millisecond, unacknowledged)
	}
	g.add(at, s)
}

// changeSession makes a client come or go at a time.
func (g *generator) changeSession(c *Client, at time.Duration) {
	action := oneOf(g, Connect, Disconnect, Close)
	if c.mayStartClean() && g.oneIn(2) {
		action = StartClean
	}
	g.add(at, Step{Do: action, Client: c.ID, Node: g.nodeOf(c.Site)})
}

func (g *generator) addMessage(c *Client, at time.Duration) {
	s := g.message(c, g.family(), oneOf[byte](g, 1, 2))
	if g.Setup.Delayed && g.oneIn(4) {
		s.Delay = 1 + g.IntN(5)
	}
	g.add(at, s)
}

// DueTopic is that of delayed messages which only the filter # matches. A plan that has it has no
// other delayed messages.
const DueTopic = "due/at/once"

// drawDueBeforeCrash makes the only delayed messages of some plans fall due in a quiet moment
// before a crash. Their removal is then all that the broker writes.
func (g *generator) drawDueBeforeCrash() {
	const publishers, delay = 6, 3
	first := slices.IndexFunc(g.Steps,
		func(s Step) bool { return s.Do == Kill || s.Do == PowerCut })
	if !g.Setup.Delayed || g.Setup.IsCluster(0) || first < 0 || !g.oneIn(3) {
		return
	}
	crash := time.Duration(g.Steps[first].At)
	for i := range g.Steps {
		g.Steps[i].Delay = 0
	}
	g.hush(crash)
	for range publishers {
		if c := oneOf(g, g.Clients...); c.Space == Host {
			g.add(crash-delay*time.Second-400*time.Millisecond,
				Step{Do: Publish, Client: c.ID, Topic: DueTopic, QoS: 1, Delay: delay})
		}
	}
}
