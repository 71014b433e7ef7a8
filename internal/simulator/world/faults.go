package world

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// disturb carries out a fault or an operation, and returns when it is over.
func (w *world) disturb(s plan.Step) {
	n := w.nodes[s.Node]
	d := &history.Disturbance{
		Step: s, Period: history.Period{From: w.now(), To: history.Never}, Sites: w.sitesOf(s),
	}
	w.record(func(h *history.History) { h.Disturbances = append(h.Disturbances, d) })
	err := w.inject(n, s)
	now := w.now()
	w.record(func(h *history.History) {
		d.To = now
		if errors.Is(err, errSkipped) {
			i := slices.Index(h.Disturbances, d)
			h.Disturbances = slices.Delete(h.Disturbances, i, i+1)
		}
	})
	if err != nil && !errors.Is(err, errSkipped) {
		w.complain(history.Complaint{
			Rule: history.Unfinished, Subject: string(s.Do), Node: s.Node,
			Text: fmt.Sprintf("the operation %s of %.1f s fails: %v", s.Do, d.From.Seconds(), err),
		})
	}
}

// shortenRoom begins a plan.LittleRoom.
func (w *world) shortenRoom(s plan.Step) {
	const margin = 64 << 20 // Queues leave this free: it is the default reserve.
	site, now, length := w.nodes[s.Node].site, w.now(), time.Duration(s.For)
	for _, n := range w.nodes {
		if n.site == site {
			n.disk.Crowd(margin+int64(s.Value), length)
		}
	}
	shortage := history.Period{From: now, To: now + length}
	w.record(func(h *history.History) {
		h.Sites[site].Shortages = append(h.Sites[site].Shortages, shortage)
	})
}

// errSkipped says that a step has had no effect, such as the kill of a node that is down.
var errSkipped = errors.New("the step does not apply")

// sitesOf returns the sites whose clients may notice a step.
func (w *world) sitesOf(s plan.Step) []int {
	setup := &w.plan.Setup
	switch s.Do {
	case plan.TargetRefuses, plan.TargetHangs, plan.Reload, plan.BackUp, plan.Create:
		return nil
	case plan.ChangeBridge:
		return nil
	case plan.SlowHook:
		return []int{0, 1}
	case plan.CutLink, plan.CutOneWay, plan.SlowLink:
		if setup.SiteOf(s.Node) != setup.SiteOf(s.Peer) {
			return nil
		}
	case plan.Isolate, plan.SlowNode:
		if !setup.IsCluster(setup.SiteOf(s.Node)) {
			return nil
		}
	default:
	}
	return []int{setup.SiteOf(s.Node)}
}

// inject injects a fault and waits for its end. It passes other steps on to operate.
func (w *world) inject(n *node, s plan.Step) error {
	length, amount := time.Duration(s.For), time.Duration(s.Amount)
	switch s.Do {
	case plan.Kill, plan.KillAll, plan.PowerCut, plan.Blackout:
		return w.crash(n, s)
	case plan.Pause:
		if r := n.current(); r != nil {
			r.process.Pause(length)
		}
	case plan.CutLink, plan.CutOneWay, plan.SlowLink:
		w.impair(n, w.nodes[s.Peer], s)
	case plan.Isolate, plan.SlowNode:
		for _, peer := range w.nodes {
			w.impair(n, peer, s)
		}
	case plan.SlowSite:
		for _, a := range w.nodes {
			for _, b := range w.nodes {
				if a.site == n.site && b.site == n.site {
					w.impair(a, b, s)
				}
			}
		}
	case plan.DiskNearlyFull:
		n.disk.Fill(20<<20, length)
	case plan.DiskFull:
		n.tolerate("space", func() {}) // A node without a store cannot start.
		n.disk.Fill(0, length)
	case plan.DiskSlow:
		n.disk.Slow(amount, length)
	case plan.DiskHangs:
		n.disk.Hang(length)
	case plan.DiskFails:
		n.tolerate("input/output error", func() {})
		n.disk.Fail(length)
		time.Sleep(length + shutdownTimeout)
		n.awaitStart()
		return nil
	case plan.SlowHook:
		w.hook.slow(length)
	case plan.TargetRefuses, plan.TargetHangs:
		w.webhook.fail(s.Do == plan.TargetHangs, length)
	default:
		return w.operate(n, s)
	}
	time.Sleep(length)
	return nil
}

// tolerate lets the node's server exit with an error that has a text, and then calls repair.
func (n *node) tolerate(text string, repair func()) {
	n.with(func() {
		earlier := n.onFailure
		n.onFailure = func(err error) bool {
			if !strings.Contains(err.Error(), text) {
				return earlier != nil && earlier(err)
			}
			repair()
			return true
		}
	})
}

func (w *world) impair(n, peer *node, s plan.Step) {
	length, delay := time.Duration(s.For), time.Duration(s.Amount)
	switch {
	case peer == n:
	case s.Amount > 0:
		w.network.Slow(n.host, peer.host, delay, length)
		w.network.Slow(peer.host, n.host, delay, length)
	case s.Do == plan.CutOneWay:
		w.network.Cut(n.host, peer.host, length)
	default:
		w.network.Cut(n.host, peer.host, length)
		w.network.Cut(peer.host, n.host, length)
	}
}

// crash ends one node or all of a site at the same instant, and starts them again later.
func (w *world) crash(n *node, s plan.Step) error {
	victims := []*node{n}
	if s.Do == plan.KillAll || s.Do == plan.Blackout {
		victims = w.members(n.site)
	}
	victims = slices.DeleteFunc(victims, func(n *node) bool { return !n.claim() })
	if len(victims) == 0 {
		return errSkipped
	}
	var powerCut time.Duration
	if s.Do == plan.PowerCut || s.Do == plan.Blackout {
		powerCut = time.Duration(s.For)
	}
	for _, n := range victims {
		n.saveCounters()
	}
	for _, n := range victims {
		n.endProcess(powerCut)
	}
	time.Sleep(time.Duration(s.For))
	if s.Amount > 0 && slices.Contains(victims, n) {
		victims = slices.DeleteFunc(victims, func(other *node) bool { return other == n })
		n.start()
		n.release()
		time.Sleep(time.Duration(s.Amount))
		defer n.awaitStart()
	}
	for _, n := range victims {
		n.start()
		n.release()
	}
	for _, n := range victims {
		n.awaitStart()
	}
	return nil
}

// whileDown ends a node's server, calls a function, and starts the server again after a time. It
// does nothing if another step has the node down.
func (n *node) whileDown(end func(), length plan.Duration, meanwhile func() error) error {
	if !n.claim() {
		return errSkipped
	}
	end()
	err := meanwhile()
	time.Sleep(time.Duration(length))
	n.start()
	n.release()
	n.awaitStart()
	return err
}
