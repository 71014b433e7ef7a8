package plan

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Options restrict what Generate draws. The zero value draws everything.
type Options struct {
	// Stock leaves out what needs the simulator's runtime.
	Stock   bool
	Sites   []int
	Clients int
	Length  time.Duration
}

// generator has the state of one call of Generate.
type generator struct {
	*Plan
	*rand.Rand
	options Options

	isTuned    bool // The plan may have options that its layout and its features do not need.
	spaces     []Space
	withShared bool
	// beat is the period on which clients send their ordinary messages. Those of one instant race
	// with each other, and share their syncs.
	beat time.Duration
	// filters has the steps, without a time, by which each client subscribes to ordinary topics.
	filters map[string][]Step
	// moments are the beginnings and ends of faults and operations. Clients rush at them.
	moments []time.Duration
}

// Generate draws a plan.
func Generate(seed uint64, o Options) *Plan {
	g := &generator{Plan: &Plan{Seed: seed}, Rand: rand.New(rand.NewPCG(seed, 1)), options: o}
	g.Length = Duration(cmp.Or(o.Length, oneOf(g, 40*time.Second, 40*time.Second, 80*time.Second)))
	g.drawSetup()
	g.drawObjects()
	g.drawBridge()
	g.drawFaults()
	g.drawPowerCuts()
	g.drawBoots()
	g.drawUpgrades()
	g.drawDissolution()
	g.drawClients()
	g.drawBacklogs()
	g.drawShortages()
	g.drawRushes()
	g.drawLastWords()
	g.drawDueBeforeCrash()
	g.drawDepartures()
	g.drawPreemption()
	g.Setup.SmallSizes = oneOf(g, 0, g.Uint64N(1e9))
	g.drawBridgeChanges()
	g.drawLogins()
	g.drawAsks()
	g.drawBridgedValues()
	g.sortSteps()
	return g.Plan
}

func oneOf[T any](g *generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// oneIn is true in one of n cases.
func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// between returns whole milliseconds. In a short plan, most may be less than least.
func (g *generator) between(least, most time.Duration) time.Duration {
	most = max(most, least)
	return (least + time.Duration(g.Int64N(int64(most-least)+1))).Truncate(time.Millisecond)
}

func (g *generator) length() time.Duration { return time.Duration(g.Length) }

// add adds a step, unless it would come after the end.
func (g *generator) add(at time.Duration, s Step) {
	if at <= g.length() {
		s.At = Duration(max(at, 0))
		g.Steps = append(g.Steps, s)
	}
}

func (g *generator) drawSetup() {
	s := &g.Setup
	// A cluster costs six times as much as a single broker, and so gets half of the CPU time.
	cluster := oneOf(g, []int{3}, []int{3}, []int{3}, []int{3}, []int{3}, []int{3, 1}, []int{5})
	s.Sites = oneOf(g, []int{1}, []int{1}, []int{1, 1}, []int{1, 1}, []int{1, 1}, cluster)
	if g.options.Sites != nil {
		s.Sites = g.options.Sites
	}
	s.Latency = Duration(oneOf(g, 200*time.Microsecond, time.Millisecond, 4*time.Millisecond))
	if !g.options.Stock {
		s.SyncTime = Duration(oneOf(g, 200*time.Microsecond, time.Millisecond, 5*time.Millisecond))
		s.Secret = s.IsCluster(0) && g.oneIn(10)
	}
	s.WebhookTime = Duration(oneOf(g, 0, 5*time.Millisecond, 50*time.Millisecond))
	s.RollCall = true
	g.isTuned = g.oneIn(2)
	if g.isTuned {
		s.Partitioned = s.IsCluster(0) && g.oneIn(2)
		s.MaxQueued, s.MaxInflight = oneOf(g, 0, 5, 5, 5, 20, 20, 20), oneOf(g, 1, 3)
		s.DropOldest = g.oneIn(3)
	}
	if s.MaxQueued == 0 && !g.options.Stock {
		s.Floor = oneOf(g, 0, 3, 8, 20)
	}
	s.Delayed, s.Presence, s.Shadows, s.Tenants = g.oneIn(2), g.oneIn(2), g.oneIn(2), g.oneIn(2)
	g.withShared = g.oneIn(2)
	g.beat = oneOf(g, time.Millisecond, 500*time.Millisecond, time.Second, time.Second)
	g.spaces = []Space{Host, Host, Host, Host}
	if g.oneIn(2) {
		g.spaces = append(g.spaces, Mounted)
	}
	if s.Tenants {
		g.spaces = append(g.spaces, QuietTenant, NoisyTenant)
	}
}

// A topic is a family and a number, such as a/3, or sometimes the family alone. Messages in the
// family r are retained.
const (
	topicsPerFamily = 8
	retainedTopics  = 24
)

// OrdinaryTopics returns the topics whose messages are not retained.
func OrdinaryTopics() (all []string) {
	for _, family := range []string{"a", "b", "c"} {
		all = append(all, family)
		for n := range topicsPerFamily {
			all = append(all, fmt.Sprint(family, "/", n))
		}
	}
	return all
}

// family prefers the first families, so that features meet there and the last one has silences.
func (g *generator) family() string { return oneOf(g, "a", "a", "a", "b", "b", "c") }

func (g *generator) topicIn(family string) string {
	if g.oneIn(12) {
		return family
	}
	if family == "r" {
		return fmt.Sprint("r/", g.IntN(retainedTopics))
	}
	return fmt.Sprint(family, "/", g.IntN(topicsPerFamily))
}

// wideFilter returns a filter with a wildcard.
func (g *generator) wideFilter(family string) string { return family + oneOf(g, "/#", "/+") }

var modes = []Mode{Republish, Webhook, Changes, Throttle, Window, Silence}

func (g *generator) drawObjects() {
	draw := func(kind Kind, prefix string, most int, complete func(*Object)) {
		if g.oneIn(2) {
			return
		}
		for n := range 1 + g.IntN(most) {
			o := Object{
				Kind: kind, Name: fmt.Sprint(prefix, n), Site: g.IntN(len(g.Setup.Sites)),
				Filter: g.wideFilter(oneOf(g, g.family(), g.family(), g.family(), "r")),
			}
			if g.Setup.Tenants && g.oneIn(3) {
				o.Space = oneOf(g, QuietTenant, NoisyTenant)
			}
			o.InFile, o.Late = o.Space == Host && g.oneIn(2), g.oneIn(3)
			complete(&o)
			g.addObject(o)
		}
	}
	draw(Flow, "flow", 2, func(o *Object) {
		o.Mode, o.OnlyEven = oneOf(g, Republish, Webhook), g.oneIn(3)
		if o.Space != Host {
			o.Mode = Republish
		}
		if o.Mode == Republish && g.oneIn(4) { // It takes the wills of the devices.
			o.Filter, o.OnlyEven = statusFilter, false
		}
		if o.Mode == Webhook && g.oneIn(2) {
			o.Batch = 5
		}
		// Two messages that clear a retained one have the same payload, so the second is no change.
		o.Toggles = o.Mode == Webhook && !o.OnlyEven && !strings.HasPrefix(o.Filter, "r/")
	})
	draw(Flow, "state", 3, func(o *Object) {
		o.Mode, o.Space = oneOf(g, Changes, Throttle, Window, Silence), Host
		o.StoreQoS0 = g.oneIn(2)
	})
	draw(Stream, "history", 1, func(o *Object) { o.Keep = oneOf(g, 1, 3, 100) })
	draw(Stream, "stream", 2, func(o *Object) {
		o.Partitions = oneOf(g, 0, 3)
		o.Filter = oneOf(g, o.Filter, o.Filter, o.Filter, "#", "out/#")
		if g.Setup.Shadows && g.oneIn(8) {
			o.Filter = ShadowRequests + ShadowAccepted
		}
	})
	draw(Queue, "queue", 2, func(o *Object) {
		o.Filter = oneOf(g, o.Filter, o.Filter, o.Filter, o.Filter, "out/#")
		if g.Setup.MaxQueued > 0 && g.oneIn(2) {
			o.MaxMessages = 20
		}
	})
}

func (g *generator) addObject(o Object) {
	g.Objects = append(g.Objects, o)
	if o.Late {
		at := g.between(3*time.Second, g.length()/2)
		g.add(at, Step{Do: Create, Object: o.Name, Node: g.nodeOf(o.Site)})
		g.moments = append(g.moments, at)
	}
}

func (g *generator) nodeOf(site int) int {
	if site == 1 {
		return g.Setup.Sites[0] + g.IntN(g.Setup.Sites[1])
	}
	return g.IntN(g.Setup.Sites[0])
}

func (g *generator) drawBridge() {
	s := &g.Setup
	if len(s.Sites) < 2 {
		return
	}
	s.BridgeDefaults = g.IntN(100) < 55
	s.BridgeV5 = s.BridgeDefaults || g.oneIn(2)
	for _, family := range []string{"a", "b", "c", "r", "out"} {
		isLeftOut := family != "a" && g.oneIn(2)
		line := BridgeLine{Pattern: family + "/#", Direction: oneOf(g, "out", "in", "both"), QoS: 1}
		if family == "r" { // Retained values need most care, above all if they go both ways.
			isLeftOut, line.Direction = g.oneIn(4), oneOf(g, "out", "in", "both", "both")
		}
		if !s.BridgeDefaults {
			line.QoS = oneOf[byte](g, 0, 0, 1, 2, 2, 2)
		}
		if slices.Contains(g.spaces, Mounted) && g.oneIn(2) {
			*oneOf(g, &line.LocalPrefix, &line.RemotePrefix) = Mounted.Prefix()
		}
		if !isLeftOut {
			s.Bridge = append(s.Bridge, line)
		}
	}
	for _, o := range g.Objects {
		if o.Kind == Queue && o.Site == 1 && o.InFile && !o.Late && g.oneIn(3) {
			s.Bridge = append(s.Bridge,
				BridgeLine{Pattern: "$queue/" + o.Name, Direction: "in", QoS: 1})
		}
	}
}
