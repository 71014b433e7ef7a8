package plan

import (
	"crypto/sha256"
	"slices"
	"strings"
	"time"
)

// Suspects are what a failure is about. Shrink first tries to keep only these.
type Suspects struct {
	Clients []string      `json:"clients,omitempty"`
	Until   time.Duration `json:"until,omitempty"` // Later steps cannot matter. It is 0 if unknown.
}

// Shrink leaves out features, faults, clients and steps for as long as the plan still fails. It
// returns the smallest failing plan when nothing more can go, or when fails reports that it is time
// to stop.
func Shrink(p *Plan, s Suspects, fails func(*Plan) (failed, stop bool)) *Plan {
	sh := &shrinker{best: p, fails: fails, tried: make(map[[sha256.Size]byte]bool)}
	sh.tried[sha256.Sum256(p.Text())] = true
	if s.Until > 0 && Duration(s.Until) < p.Length {
		sh.try(func(p *Plan) {
			p.Length = Duration(s.Until.Truncate(time.Second) + time.Second)
			p.Steps = slices.DeleteFunc(p.Steps, func(step Step) bool { return step.At > p.Length })
		})
	}
	sh.try(func(p *Plan) {
		p.Clients = slices.DeleteFunc(p.Clients,
			func(c Client) bool { return !slices.Contains(s.Clients, c.ID) })
	})
	// Each attempt is a whole simulation, so the large cuts of all kinds come before any small one.
	for sh.pieces = 1; !sh.stopped; sh.pieces *= 2 {
		size := sh.best.size()
		sh.dropSteps(func(step *Step) bool { return step.Client == "" })
		sh.dropClients(s.Clients)
		sh.dropLogins()
		sh.dropFeatures()
		sh.dropSteps(func(step *Step) bool { return step.Client != "" })
		if size == sh.best.size() && sh.pieces >= len(sh.best.Steps)+len(sh.best.Clients) {
			break
		}
	}
	return sh.best
}

type shrinker struct {
	best    *Plan
	fails   func(*Plan) (failed, stop bool)
	stopped bool
	pieces  int // It is the number of parts into which each list is divided at present.
	tried   map[[sha256.Size]byte]bool
}

// size is smaller for each plan that the shrinker derives.
func (p *Plan) size() int { return len(p.Text()) }

// try reports whether the plan still fails after a change, and keeps the change if it does.
func (sh *shrinker) try(change func(*Plan)) (failed bool) {
	p := *sh.best
	p.Objects, p.Clients = slices.Clone(p.Objects), slices.Clone(p.Clients)
	p.Steps, p.Setup.Bridge = slices.Clone(p.Steps), slices.Clone(p.Setup.Bridge)
	p.LoginChanges = slices.Clone(p.LoginChanges)
	change(&p)
	p.dropOrphans()
	sum := sha256.Sum256(p.Text())
	if sh.stopped || sh.tried[sum] {
		return false
	}
	sh.tried[sum] = true
	failed, sh.stopped = sh.fails(&p)
	if failed {
		sh.best = &p
	}
	return failed
}

// dropOrphans removes the steps of clients and objects that the plan no longer has.
func (p *Plan) dropOrphans() {
	ids := map[string]bool{"": true}
	for _, c := range p.Clients {
		ids[c.ID] = true
	}
	p.Steps = slices.DeleteFunc(p.Steps, func(s Step) bool {
		return !ids[s.Client] || s.Object != "" && p.Object(s.Object) == nil
	})
}

// dropRanges divides count items into parts, and tries to remove each. remove removes the items
// from one position up to another.
func (sh *shrinker) dropRanges(count int, remove func(p *Plan, from, to int)) {
	length := (count + sh.pieces - 1) / sh.pieces
	for from := 0; from < count && !sh.stopped; {
		to := min(from+length, count)
		if sh.try(func(p *Plan) { remove(p, from, to) }) {
			count -= to - from
		} else {
			from = to
		}
	}
}

// dropAmong is dropRanges for those items of a list that may go.
func dropAmong[T any](sh *shrinker, list func(*Plan) *[]T, mayGo func(*T) bool) {
	count := 0
	for _, item := range *list(sh.best) {
		if mayGo(&item) {
			count++
		}
	}
	sh.dropRanges(count, func(p *Plan, from, to int) {
		position := -1
		*list(p) = slices.DeleteFunc(*list(p), func(item T) bool {
			if !mayGo(&item) {
				return false
			}
			position++
			return from <= position && position < to
		})
	})
}

func (sh *shrinker) dropSteps(mayGo func(*Step) bool) {
	dropAmong(sh, func(p *Plan) *[]Step { return &p.Steps }, mayGo)
}

func (sh *shrinker) dropClients(suspects []string) {
	dropAmong(sh, func(p *Plan) *[]Client { return &p.Clients },
		func(c *Client) bool { return !slices.Contains(suspects, c.ID) })
}

// dropFeatures switches a feature off only together with the clients and steps that need it.
func (sh *shrinker) dropFeatures() {
	dropAmong(sh, func(p *Plan) *[]Object { return &p.Objects }, func(*Object) bool { return true })
	dropAmong(sh, func(p *Plan) *[]BridgeLine { return &p.Setup.Bridge },
		func(*BridgeLine) bool { return true })
	sh.try(func(p *Plan) {
		s := &p.Setup
		s.Delayed = slices.ContainsFunc(p.Steps, func(step Step) bool { return step.Delay > 0 })
		s.Shadows = s.Shadows && slices.ContainsFunc(p.Steps, isForShadows)
		s.Tenants = s.Tenants && p.usesTenants()
	})
	sh.try(func(p *Plan) {
		p.Setup.Presence, p.Setup.Secret, p.Setup.Partitioned = false, false, false
	})
	sh.try(func(p *Plan) { p.Setup.Preemption = 0 })
	sh.try(func(p *Plan) { p.Setup.SmallSizes = 0 })
	sh.try(func(p *Plan) { p.Setup.QueueMemory = 0 })
	sh.try(func(p *Plan) { p.Setup.Floor = 0 })
	sh.try(func(p *Plan) {
		p.Setup.MaxQueued, p.Setup.MaxInflight, p.Setup.DropOldest = 0, 0, false
	})
}

func isForShadows(s Step) bool { return strings.HasPrefix(s.Topic, "$aws/") }

func (p *Plan) usesTenants() bool {
	return slices.ContainsFunc(p.Objects, func(o Object) bool { return o.Space.IsTenant() }) ||
		slices.ContainsFunc(p.Clients,
			func(c Client) bool { return c.Space.IsTenant() || c.ID == BackendPrefix })
}
