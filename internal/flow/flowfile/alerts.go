package flowfile

import (
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
)

// noteAlerts tells the actions of a flow whose results are alerts, and sets Flow.OnlyNotifies.
func (f *Flow) noteAlerts() {
	if f.Statement == nil {
		return
	}
	isOther := func(filter string) bool { return !strings.HasPrefix(filter, lang.ProblemTopics) }
	topics := f.Statement.Topics()
	readsProblems := len(topics) > 0 && !slices.ContainsFunc(topics, isOther)
	reportsSilence := f.Mode != nil && f.Mode.Silence > 0
	if !readsProblems && !reportsSilence {
		return
	}
	reachPeople := f.Failed == nil
	for _, a := range f.Actions {
		notifier, ok := a.Action.(sink.Notifier)
		reachPeople = ok && notifier.CarryAlerts() && reachPeople
	}
	// A key or a condition would tell what is in the messages.
	ignoresContent := reportsSilence && f.Mode.KeysByTopic() && f.Statement.Always()
	f.OnlyNotifies = reachPeople && !f.NeedsShadows() && (readsProblems || ignoresContent)
	f.OnlyWatchesTopics = f.OnlyNotifies && !readsProblems
}
