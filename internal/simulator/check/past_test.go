package check

import (
	"testing"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

func TestAJumpMustMoveOnlyTheMessagesOfItsOwnRun(t *testing.T) {
	const wrong = string(wrongTime) + "-in-stream"
	for stored, want := range map[[2]float64]string{
		{10, 25}: "", {40, 25}: wrong, {10, -5}: wrong,
	} {
		s := newStage()
		s.Sites[0].Clock = []history.ClockEvent{
			{IsStart: true},
			{At: seconds(20), Offset: seconds(-30), IsStart: true},
			{At: seconds(30)},
		}
		stream, publisher := s.create(plan.Object{Kind: plan.Stream}), s.join(plain)
		for i, sent := range []float64{10, 25} {
			d := copyOf(publish(publisher, 1, sent), 600)
			d.Stored = seconds(stored[i])
			stream.Content = append(stream.Content, d)
		}
		if got, _ := namesOf(s); got != want {
			t.Errorf("the times %v give %q", stored, got)
		}
	}
}

func admitGap(stream *history.Object, from, to float64) {
	gap := history.Period{From: seconds(from), To: seconds(to)}
	stream.CutBefore, stream.Gaps = &gap.To, []history.Gap{{Period: gap}}
}

func TestAStreamMustAdmitAGap(t *testing.T) {
	const wrong = string(wrongCoverage) + "-in-stream"
	for cut, want := range map[float64]string{25: "", 21: wrong} {
		s := newStage()
		stream := s.create(plan.Object{Kind: plan.Stream, InFile: true})
		stream.Absences = []history.Period{{From: seconds(20), To: seconds(25)}}
		admitGap(stream, 20, cut)
		receive(subscribe(s.join(plain), "a/#", 1), publish(s.join(plain), 1, 22), 1, 22)
		if got, _ := namesOf(s); got != want {
			t.Errorf("a stream that is complete from %v s on gives %q", cut, got)
		}
	}
}

func TestAStreamMustHaveAGapWhereACrashHasLostAMessage(t *testing.T) {
	const wrong = string(wrongCoverage) + "-in-stream"
	for from, want := range map[float64]string{15: "", 22.5: wrong} {
		s := newStage()
		stream := s.create(plan.Object{Kind: plan.Stream})
		receive(subscribe(s.join(plain), "a/#", 0), publish(s.join(plain), 0, 22), 0, 22)
		s.fault(plan.Kill, 0, 23, 25)
		admitGap(stream, from, 25)
		if got, _ := namesOf(s); got != want {
			t.Errorf("a gap from %v s on gives %q", from, got)
		}
	}
}

func TestAStreamMustHaveNoGapAfterAnOrderlyRestart(t *testing.T) {
	const wrong = string(wrongCoverage) + "-in-stream"
	for action, want := range map[plan.Action]string{plan.Kill: "", plan.Restart: wrong} {
		s := newStage()
		s.create(plan.Object{Kind: plan.Stream}).CutBefore = new(seconds(25))
		s.fault(action, 0, 23, 25)
		if got, _ := namesOf(s); got != want {
			t.Errorf("a gap after %s gives %q", action, got)
		}
	}
}

func TestADelayedMessageIsPublishedOnceUnlessItsBrokerCrashesThen(t *testing.T) {
	for crash, want := range map[float64]string{13.05: "", 13.5: string(alarm)} {
		s := newStage()
		s.Plan.Setup.Delayed = true
		publish(s.join(plain), 1, 10).Delay = seconds(3)
		s.fault(plan.PowerCut, 0, crash, 15)
		s.Sites[0].Counters[delayedPublished] = 2
		if got, _ := namesOf(s); got != want {
			t.Errorf("a power cut at %v s gives %q", crash, got)
		}
	}
}
