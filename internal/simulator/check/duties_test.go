package check

import (
	"testing"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// namesOf returns the names of the failures and known faults of a history, and its counts.
func namesOf(s stage) (names string, counts map[string]int) {
	verdict := Judge(s.History)
	for _, f := range append(verdict.Failures, verdict.Known...) {
		names += f.Name
	}
	return names, verdict.Counts
}

func TestTheWillOfACleanSessionOutlastsItsNode(t *testing.T) {
	for fault, want := range map[plan.Action]string{plan.Kill: string(lost), plan.KillAll: ""} {
		s := newStage()
		s.cluster()
		subscribe(s.join(persistent), "a/#", 1)
		device := s.join(plain)
		device.Will = publish(device, 1, 0)
		device.Will.IsWill, device.Will.Answered = true, never
		s.fault(fault, 0, 10, 11)
		leave(device, 10, history.Dropped)
		got, counts := namesOf(s)
		waived := counts[WaivedPrefix+"a will in a disturbance, which may have destroyed it"]
		if got != want || (waived == 1) != (want == "") {
			t.Errorf("%s gives %q and %v", fault, got, counts)
		}
	}
}

func TestTheWillOfACleanSessionOutlastsASingleBroker(t *testing.T) {
	for _, c := range []struct {
		fault          plan.Action
		at             float64
		isOnline, want bool
	}{
		{plan.Kill, 10, false, true},
		{plan.Kill, 1.5, false, false},
		{plan.PowerCut, 10, false, false},
		{plan.PowerCut, 10, true, true},
		{plan.PowerCut, 20, false, true},
	} {
		s := newStage()
		subscribe(s.join(persistent), "a/#", 1)
		device := s.join(plain)
		if c.isOnline {
			online := publish(device, 1, 1)
			online.Topic, online.Retain = "status", true
		}
		device.Will = publish(device, 1, 0)
		device.Will.IsWill, device.Will.Answered = true, never
		s.fault(c.fault, 0, c.at, c.at+1)
		leave(device, c.at, history.Dropped)
		if got, counts := namesOf(s); (got == string(lost)) != c.want {
			t.Errorf("%+v gives %q and %v", c, got, counts)
		}
	}
}

func TestTheStatusMustNameWhyAClientWaits(t *testing.T) {
	for problem, want := range map[history.Problem]history.Rule{
		{Kind: "store"}:                       "",
		{Kind: "broker", Severity: "warning"}: greenWhileBroken,
		{Kind: "dropped"}:                     greenWhileBroken,
		{Kind: "broker", Cause: "crash"}:      greenWhileBroken,
	} {
		s := newStage()
		s.fault(plan.DiskHangs, 0, 10, 30)
		s.Probes = []history.Probe{{
			Since: seconds(10), At: seconds(20), Connection: s.join(plain), IsAnswered: true,
			Problems: []history.Problem{problem},
		}}
		if got, _ := namesOf(s); got != string(want) {
			t.Errorf("%+v gives %q", problem, got)
		}
	}
}

func TestASubscriptionInADisturbanceGetsItsRetainedMessagesLater(t *testing.T) {
	for left, want := range map[float64]history.Rule{40: "", 60: missingRetained} {
		s := newStage()
		s.cluster()
		publish(s.join(plain), 1, 1).Retain = true
		s.fault(plan.Kill, 1, 10, 20)
		leave(subscribe(reconnect(s.join(plain), 1, 15), "a/#", 1), left, history.Closed)
		if got, _ := namesOf(s); got != string(want) {
			t.Errorf("a client that stays for %v s gives %q", left, got)
		}
	}
}

func TestOnlyADrainExplainsRefusedClientsByAListOfThem(t *testing.T) {
	for action, want := range map[plan.Action]history.Rule{
		plan.Drain: "", plan.CutLink: greenWhileBroken,
	} {
		s := newStage()
		s.cluster()
		s.fault(action, 0, 5, 30)
		first := s.join(plain)
		reconnect(first, 9, 21).Code = mqtt.UseAnotherServer
		s.Probes = []history.Probe{{
			Since: seconds(10), At: seconds(20), Connection: first, IsAnswered: true,
			Waiting: history.Acceptance, Problems: []history.Problem{{Kind: "refused"}},
		}}
		if got, _ := namesOf(s); got != string(want) {
			t.Errorf("%s gives %q", action, got)
		}
	}
}
