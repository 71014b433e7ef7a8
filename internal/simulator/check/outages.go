package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// outage is a time in which no packet can have passed between the two ends of the bridge.
type outage struct {
	history.Period
	// endsConnection says that the bridge must have connected anew afterwards.
	endsConnection bool
}

// outages returns all of them in order. Faults that overlap make one outage.
func (tl *timeline) outages() (all []outage) {
	const (
		onset = 100 * time.Millisecond // A fault may need this long to take effect.
		// longestSilence is more than twice the keep alive of the bridge.
		longestSilence = 18 * time.Second
	)
	for _, d := range tl.Disturbances { // They are sorted by their beginnings.
		isAlone := !tl.setup.IsCluster(tl.setup.SiteOf(d.Node))
		isDown := isAlone && (d.Do == plan.Kill || d.Do == plan.PowerCut)
		isCut := isAlone && d.Do == plan.Isolate || d.Do == plan.CutLink && tl.setup.Nodes() == 2
		if !isDown && !isCut {
			continue
		}
		next := outage{Period: history.Period{From: d.From + onset}}
		next.To = d.From + time.Duration(d.For)
		if len(all) == 0 || all[len(all)-1].To < next.From {
			all = append(all, next)
		}
		last := &all[len(all)-1]
		last.To = max(last.To, next.To)
		last.endsConnection = last.endsConnection || isDown || last.To-last.From > longestSilence
	}
	return all
}

// outageAround returns the outage in which a client has made a change, if there is one.
func (m *model) outageAround(change *publication) (_ outage, isInside bool) {
	all := m.outages()
	i := slices.IndexFunc(all,
		func(o outage) bool { return o.From <= change.earliest && m.readBy(change) < o.To })
	if i < 0 {
		return outage{}, false
	}
	return all[i], true
}
