package bridge

import (
	"testing"

	"github.com/uniomq/unio/config"
)

func TestTopicsAreChangedOnTheirWay(t *testing.T) {
	t.Parallel()
	all := topics{
		{Pattern: "sensors/#", Out: true, Local: "site/", Remote: "plant/7/"},
		{Pattern: "#", In: true, Local: "cloud/", Remote: "commands/7/"},
		{Pattern: "+/state", In: true, Out: true},
		{In: true, Out: true, Local: "clock", Remote: "time/now"},
		{Pattern: "answers/#", In: true, Local: "from/", Remote: ""},
	}
	const none = "-"
	for _, c := range []struct{ how, name, want string }{
		{"out", "site/sensors/a", "plant/7/sensors/a"},
		{"out", "site/sensors", "plant/7/sensors"},
		{"out", "site/other", none},
		{"out", "a/state", "a/state"},
		{"out", "clock", "time/now"},
		{"out", "clock/x", none},
		{"in", "commands/7/reset", "cloud/reset"},
		{"in", "plant/7/sensors/a", none},
		{"in", "time/now", "clock"},
		{"in", "answers/1", "from/answers/1"},
		{"responseOut", "from/answers/1", "answers/1"},
		{"responseOut", "site/sensors/a", "plant/7/sensors/a"},
		{"responseOut", "elsewhere", "elsewhere"},
		{"responseIn", "plant/7/sensors/a", "site/sensors/a"},
		{"responseIn", "answers/1", "from/answers/1"},
	} {
		got, ok := "", true
		switch c.how {
		case "out":
			got, ok = all.out(c.name)
		case "in":
			got, ok = all.in(c.name)
		case "responseOut":
			got = all.responseOut(c.name)
		default:
			got = all.responseIn(c.name)
		}
		if !ok {
			got = none
		}
		if got != c.want {
			t.Errorf("%s %s: got %s, want %s", c.how, c.name, got, c.want)
		}
	}
}

func TestMessagesOfQueuesAndStreamsHaveAPlace(t *testing.T) {
	t.Parallel()
	for _, l := range []config.BridgeTopic{
		{Pattern: "$queue/print"},
		{Pattern: "$queue/print/jobs/#"},
		{Pattern: "$queue/jobs/#"},
		{Pattern: "jobs/+", Remote: "$queue/print/"},
		{Pattern: "$stream/plant"},
		{Pattern: "$s/-15m/jobs/#"},
		{Pattern: "$history/10/#"},
	} {
		l.In, l.Local = true, "here/"
		if got, _ := newTopics([]config.BridgeTopic{l}).in("jobs/1"); got != "here/jobs/1" {
			t.Errorf("%+v: got %s", l, got)
		}
	}
}
