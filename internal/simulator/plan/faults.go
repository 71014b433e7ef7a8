package plan

import (
	"slices"
	"time"

	"github.com/uniomq/unio/store/wire"
)

// timeouts are the times after which a server decides something. Faults end on both sides of them.
var timeouts = []time.Duration{
	300 * time.Millisecond, time.Second, 1500 * time.Millisecond, 2 * time.Second, 3 * time.Second,
	4500 * time.Millisecond, 5 * time.Second, 8 * time.Second, 10 * time.Second, 20 * time.Second,
}

// sequels has the faults that pile something up, with the steps that then put it at risk.
var sequels = map[Action][]Action{
	DiskHangs: {Kill, PowerCut}, DiskSlow: {Kill, PowerCut},
	DiskNearlyFull: {EmptyFlowFile, Kill},
	TargetRefuses:  {Edit, Edit, Restart}, TargetHangs: {Edit, Edit, Restart},
}

// drawFaults adds the faults and the operations. They come in episodes, in which each one begins
// during the one before it, or just as that ends.
func (g *generator) drawFaults() {
	allowed := changesMembers
	if g.oneIn(3) {
		allowed = destroys
	}
	for range oneOf(g, 0, 1, 2, 2, 3, 4) {
		at := g.between(10*time.Second, max(g.length()-10*time.Second, 10*time.Second))
		node := g.IntN(g.Setup.Nodes())
		begins, last := at, Action("")
		for range oneOf(g, 1, 2, 2, 3, 3, 5) {
			t := g.drawTrigger(node, allowed)
			if next := sequels[last]; next != nil && g.oneIn(2) {
				t = trigger{action: oneOf(g, next...)}
			}
			last = t.action
			allowed &^= t.needs & destroys
			step := g.completeFault(Step{Do: t.action, Node: node})
			end := at + time.Duration(step.For)
			g.add(at, step)
			g.moments = append(g.moments, at, end)
			at = oneOf(g, g.between(at, end), g.between(at, min(end, at+2*time.Second)),
				end+g.between(0, 500*time.Millisecond))
			if t.action == Join {
				node = g.Setup.Nodes()
			} else if sequels[last] == nil && g.oneIn(2) {
				node = g.IntN(g.Setup.Nodes())
			}
		}
		// Slow links make each window wider in which two things can cross.
		if g.Setup.IsCluster(0) && !g.options.Stock && g.oneIn(3) {
			delay := oneOf(g, 30*time.Millisecond, 100*time.Millisecond, 200*time.Millisecond)
			g.add(begins-time.Second,
				Step{
					Do: SlowSite, For: Duration(at - begins + 10*time.Second),
					Amount: Duration(delay),
				})
		}
	}
}

// drawPowerCuts gives some plans many short power cuts of a whole site. Only they show a write that
// no node has synced.
func (g *generator) drawPowerCuts() {
	if g.options.Stock || !g.oneIn(6) {
		return
	}
	const apart = 12 * time.Second
	for at := g.between(4*time.Second, apart); at < g.length(); at += g.between(apart/3, apart) {
		cut := Step{Do: PowerCut, Node: g.IntN(g.Setup.Nodes())}
		cut.For = Duration(g.between(100*time.Millisecond, time.Second))
		if g.Setup.IsCluster(g.Setup.SiteOf(cut.Node)) {
			cut.Do = Blackout
		}
		g.add(at, cut)
	}
}

// drawBoots makes some single brokers lack a clock battery. After a power cut they boot with the
// time at which they have stopped, or an earlier one, and are set right some seconds later.
func (g *generator) drawBoots() {
	if g.options.Stock || !g.oneIn(4) {
		return
	}
	for _, cut := range slices.Clone(g.Steps) {
		if cut.Do != PowerCut || g.Setup.IsCluster(g.Setup.SiteOf(cut.Node)) {
			continue
		}
		outage := time.Duration(cut.For)
		behind := (outage + oneOf(g, 3*time.Second, 20*time.Second)).Truncate(time.Second)
		g.add(time.Duration(cut.At)+10*time.Millisecond, Step{
			Do: SetClock, Node: cut.Node, Amount: Duration(-behind),
			For: Duration(outage + g.between(time.Second, 8*time.Second)),
		})
	}
}

// drawUpgrades lets some clusters begin one level below the newest, and upgrades their nodes in
// turn while the other faults go on.
func (g *generator) drawUpgrades() {
	if g.options.Stock || !g.Setup.IsCluster(0) || !g.oneIn(4) {
		return
	}
	g.Setup.Level = wire.Newest() - 1
	at := g.between(5*time.Second, g.length()/3)
	for _, node := range g.Perm(g.Setup.Sites[0]) {
		down := g.between(0, 2*time.Second)
		g.add(at, Step{Do: Upgrade, Node: node, For: Duration(down)})
		g.moments = append(g.moments, at+down)
		at += down + g.between(2*time.Second, 6*time.Second)
	}
}

// drawDissolution makes the cluster of each eighth seed end as a single broker, while its clients
// go on. Its nodes have no faults, because two of them have no majority to spare. The first seeds,
// which the gate plays, keep their faults.
func (g *generator) drawDissolution() {
	if g.options.Stock || !g.Setup.IsCluster(0) || g.Setup.Level != 0 || g.Seed%8 != 0 {
		return
	}
	harmless := []Action{Create, Edit, Delete, Reload, BackUp, TargetRefuses, TargetHangs}
	g.Steps = slices.DeleteFunc(g.Steps, func(s Step) bool {
		return !slices.Contains(harmless, s.Do)
	})
	nodes := g.Perm(g.Setup.Sites[0])
	for _, node := range nodes[1:] {
		g.add(g.between(2*time.Second, 5*time.Second), Step{Do: Retire, Node: node})
	}
	at, down := g.between(g.length()*2/3, g.length()*5/6), g.between(0, 2*time.Second)
	g.add(at, Step{Do: Dissolve, Node: nodes[0], For: Duration(down)})
	g.moments = []time.Duration{at, at + down}
}

// drawPreemption makes the machines of half of the plans busy.
func (g *generator) drawPreemption() {
	if !g.options.Stock {
		g.Setup.Preemption = Duration(oneOf(g, 0, 0, 500*time.Microsecond, 5*time.Millisecond))
	}
}

func (g *generator) drawTrigger(node int, met need) trigger {
	meet := func(n need, is bool) {
		if is {
			met |= n
		}
	}
	inCluster := g.Setup.IsCluster(g.Setup.SiteOf(node))
	meet(needsCluster, inCluster)
	meet(needsAlone, !inCluster)
	meet(needsPeer, g.Setup.Nodes() > 1)
	meet(needsPatched, !g.options.Stock)
	meet(needsObject, len(g.Objects) > 0)
	meet(needsTarget, slices.ContainsFunc(g.Objects,
		func(o Object) bool { return o.Kind == Flow && o.Mode != Republish }))
	var lots []trigger
	for _, t := range triggers {
		isImpossible := g.options.Stock && g.Setup.waitsUnderLock(t.action)
		if t.needs&^met == 0 && !isImpossible {
			lots = append(lots, slices.Repeat([]trigger{t}, t.weight)...)
		}
	}
	return oneOf(g, lots...)
}

// completeFault draws the fields that a fault or an operation needs besides its node.
func (g *generator) completeFault(s Step) Step {
	timeout := oneOf(g, timeouts...)
	s.For = Duration(g.between(timeout*7/10, timeout*15/10))
	nodes := g.Setup.Nodes()
	switch s.Do {
	case CutLink, CutOneWay, SlowLink:
		s.Peer = (s.Node + 1 + g.IntN(nodes-1)) % nodes
	case RemoveRunning:
		s.Peer = (s.Node + 1 + g.IntN(g.Setup.Sites[0]-1)) % g.Setup.Sites[0]
	case Edit, Delete:
		o := oneOf(g, g.Objects[0], oneOf(g, g.Objects...)) // The first is a flow, if there is any.
		s.Object, s.Node = o.Name, g.nodeOf(o.Site)
	default:
	}
	switch s.Do {
	case SlowLink, SlowNode, SlowSite, DiskSlow:
		s.Amount = Duration(oneOf[time.Duration](g, 50, 100, 200, 400, 800,
			1500) * time.Millisecond)
		s.For *= 2
	case Blackout:
		s.Amount = Duration(oneOf(g, 0, 0, 3*time.Second, 45*time.Second, 2*time.Minute))
	case StopAll:
		s.Amount = Duration(oneOf(g, 0, 2*time.Second, 8*time.Second))
	case BootAhead:
		s.For, s.Amount = 2*s.For, Duration(400*24*time.Hour) // Less would pass for downtime.
	case SlowHook:
		s.For *= 2
	case Join:
		s.For = Duration(g.between(0, 2*time.Second)) // It says only when the next step begins.
	case SetClock:
		s.For = oneOf(g, 0, s.For, 2*s.For)
		fallthrough
	case WrongClock:
		s.Amount = Duration(oneOf(g, -2*time.Hour, -30*time.Second, 30*time.Second, 2*time.Hour))
	case Reload, Edit, Delete, BackUp, Retire, RemoveRunning, Rebalance:
		s.For = 0
	default:
	}
	return s
}
