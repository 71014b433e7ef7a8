package check

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// link is a stage with a bridge of MQTT 5.0, whose link is cut from 20 to 50 seconds.
type link struct {
	stage
	cut *history.Disturbance
}

func newLink(s stage, direction string) link {
	s.bridge()
	s.Plan.Setup.Bridge[0].Direction, s.Plan.Setup.BridgeV5 = direction, true
	cut := s.fault(plan.CutLink, 0, 20, 50)
	cut.Sites, cut.For = nil, plan.Duration(seconds(30))
	return link{s, cut}
}

func (l link) set(site int, qos byte, at float64) *history.Message {
	m := publish(l.join(plan.Client{Site: site}), qos, at)
	m.Retain = true
	return m
}

func (l link) clear(site int, qos byte, at float64) {
	m := l.set(site, qos, at)
	m.Clears, m.Payload = true, ""
}

// end lets the auditor of each site read a message, or nothing.
func (l link) end(values ...*history.Message) {
	for site, m := range values {
		auditor := l.join(plan.Client{Site: site})
		auditor.Client.ID = history.AuditorPrefix + auditor.Client.ID
		auditor.Sent, auditor.Answered = l.Settled, l.Settled
		subscribe(auditor, "#", 0)
		if m != nil {
			receive(auditor, m, 0, l.Settled.Seconds()).Retain = true
		}
	}
}

// conflict lets both sides change the topic during the cut, the remote one last.
func (l link) conflict(counted float64) (ours, theirs *history.Message) {
	l.Sites[local].Counters[conflicts] = counted
	return l.set(local, 0, 25), l.set(remote, 1, 30)
}

// swap lets each side end with the change of the other one. The cut has another length, and the
// remote broker has one more message for its window.
func (l link) swap(cut float64, window int) {
	l.cut.For, l.Plan.Setup.MaxInflight = plan.Duration(seconds(cut)), window
	publish(l.join(plan.Client{Site: remote}), 1, 24)
	ours, theirs := l.conflict(0)
	l.end(theirs, ours)
}

// repeat lets a subscriber of the remote broker get a value twice that was set before the cut.
func (l link) repeat(qos byte) {
	m, subscriber := l.set(local, qos, 5), subscribe(l.join(plan.Client{Site: remote}), "a/#", 2)
	receive(subscriber, m, qos, 5.1)
	receive(subscriber, m, qos, 51)
}

func TestBothEndsOfABridgeMustAgree(t *testing.T) {
	for name, c := range map[string]struct {
		direction string
		build     func(link)
		want      history.Rule
	}{
		"a value of the outage arrives": {"out", func(l link) {
			m := l.set(local, 0, 25)
			l.end(m, m)
		}, ""},
		"a value of the outage is missing": {"out", func(l link) {
			l.end(l.set(local, 0, 25), nil)
		}, differentValues},
		"a remote value is missing": {"in", func(l link) {
			l.end(nil, l.set(remote, 0, 25))
		}, differentValues},
		"a value stays on its side": {"in", func(l link) { l.end(l.set(local, 1, 25), nil) }, ""},
		"a local clearing is missing": {"out", func(l link) {
			l.clear(local, 0, 25)
			l.end(nil, l.set(local, 1, 5))
		}, differentValues},
		"a replay undoes a local change": {"both", func(l link) {
			old := l.set(remote, 1, 5)
			l.set(local, 0, 25)
			l.end(old, old)
		}, undoneChange},
		"a value that the remote side has cleared returns": {"both", func(l link) {
			old := l.set(local, 0, 5)
			l.clear(remote, 0, 25)
			l.end(old, old)
		}, undoneChange},
		"the site wins a conflict": {"both", func(l link) {
			ours, _ := l.conflict(1)
			l.end(ours, ours)
		}, ""},
		"the remote side wins a conflict": {"both", func(l link) {
			_, theirs := l.conflict(1)
			l.end(theirs, theirs)
		}, undoneChange},
		"a conflict is not counted": {"both", func(l link) {
			ours, _ := l.conflict(0)
			l.end(ours, ours)
		}, uncountedConflict},
		"a conflict is counted without a second writer": {"both", func(l link) {
			l.Sites[local].Counters[conflicts] = 1
			m := l.set(local, 1, 25)
			l.end(m, m)
		}, falseConflict},
		"a change just before the cut is in doubt": {"both", func(l link) {
			ours := l.set(local, 0, 18)
			l.set(remote, 1, 30)
			l.end(ours, ours)
		}, ""},
		"a reconnect repeats a value at QoS 0": {"out", func(l link) { l.repeat(0) }, duplicate},
		"a reconnect repeats a value at QoS 1": {"out", func(l link) { l.repeat(1) }, duplicate},
		"a copy has no mark before MQTT 5.0": {"out", func(l link) {
			l.Plan.Setup.BridgeV5 = false
			l.repeat(2)
		}, ""},
		"a line for both ways sends no copy": {"both", func(l link) {
			l.Plan.Setup.BridgeV5 = false
			l.repeat(2)
		}, duplicate},
	} {
		l := newLink(newStage(), c.direction)
		c.build(l)
		verdict := Judge(l.History)
		var got []string
		for _, f := range verdict.Failures {
			got = append(got, f.Name)
		}
		if strings.Join(got, " ") != string(c.want) {
			t.Errorf("%s gives %+v, want %q", name, verdict, c.want)
		}
	}
}

var valueBorders = []border{
	{"clearing-missed", func(s stage, which side) {
		l := newLink(s, "in")
		l.clear(remote, either[byte](which, 0, 1), 25)
		l.end(l.set(remote, 1, 5), nil)
	}},
	{"value-dropped-for-site", func(s stage, which side) {
		l := newLink(s, "in")
		s.Plan.Setup.MaxQueued, s.Sites[remote].Counters[queueFull] = 1, either(which, 1.0, 0)
		publish(s.join(plan.Client{Site: remote}), 1, 24)
		l.end(nil, l.set(remote, 1, 25))
	}},
	{"changes-cross", func(s stage, which side) {
		newLink(s, "both").swap(either(which, 15.0, 30), 1)
	}},
	{"changes-cross, behind a full window", func(s stage, which side) {
		newLink(s, "both").swap(15, either(which, 1, 2))
	}},
	{"changes-cross, at QoS 0", func(s stage, which side) {
		newLink(s, "both").swap(either(which, 10.1, 10.2), 20)
	}},
	{"value-not-stored", func(s stage, which side) {
		l := newLink(s, "out")
		s.fault(plan.DiskFull, 1, 60, 62).Sites = []int{remote}
		l.end(l.set(local, either[byte](which, 0, 1), 61), nil)
	}},
	{"value-lost-at-remote", func(s stage, which side) {
		l := newLink(s, "both")
		s.Plan.Setup.BridgeV5 = either(which, false, true)
		s.fault(plan.PowerCut, 1, 85, 86).Sites = []int{remote}
		l.end(l.set(local, 0, 80), nil)
	}},
	{"value-not-acknowledged", func(s stage, which side) {
		l := newLink(s, "out")
		s.Plan.Setup.Sites[local] = 3
		s.fault(plan.Pause, 1, 79, 82)
		value := l.set(local, 1, 80)
		value.Answered = either(which, never, value.Answered)
		l.end(value, nil)
	}},
	{"value-restored-by-crash", func(s stage, which side) {
		l := newLink(s, "out")
		l.repeat(2)
		l.clear(local, either[byte](which, 0, 2), 19)
		s.fault(plan.PowerCut, 0, 19.5, 21)
	}},
	{"value-lost-in-crash", func(s stage, which side) {
		l := newLink(s, "out")
		s.fault(plan.PowerCut, 0, 80.1, 81)
		old := l.set(local, 1, 1)
		l.end(old, l.set(local, 0, either(which, 80, 0.5)))
	}},
}
