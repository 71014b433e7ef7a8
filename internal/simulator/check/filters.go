package check

import (
	"slices"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// The rules for the streams of the logins.
const (
	lostByReload    history.Rule = "lost-by-reload"
	storedByMistake history.Rule = "stored-by-mistake"
	hiddenPast      history.Rule = "hidden-past"
)

// checkLoginStreams asks that a stream has the messages of the filters that it had at their time,
// and no others, and that $s/ gives all that either stream has.
func (k *loginCheck) checkLoginStreams() {
	if k.Logins.Streams == nil {
		return
	}
	for _, message := range k.messages {
		k.checkStored(plan.ChangingStream, message)
		k.checkStored(plan.CompleteStream, message)
		if !hasMessage(k.Logins.Streams[plan.CompleteStream], message) || !message.Succeeded() ||
			k.mayBeRetired(message) {
			continue
		}
		if k.hadEver(never, plan.SetClock) && k.hasFilterFor(message) != yes {
			k.waive("the past of a filter that was added by a clock that may have been behind")
			continue
		}
		k.count("a message that the past of a topic must have")
		if !hasMessage(k.Logins.Past[message.Topic], message) {
			k.object(hiddenPast, k.Settled, loginCase{message: message},
				"$s/earliest/%s lacks %s, which a stream has", message.Topic, message.ID)
		}
	}
}

func (k *loginCheck) checkStored(stream string, message *loginMessage) {
	c := loginCase{message: message, stream: stream}
	isStored, hasFilter := hasMessage(k.Logins.Streams[stream], message), yes
	if stream == plan.ChangingStream {
		hasFilter = k.hasFilterFor(message)
	}
	switch {
	case hasFilter == no || k.wasForbidden(message, never):
		k.count("a message that a changing stream must lack")
		if isStored {
			k.object(storedByMistake, k.Settled, c, "the stream %s has %s on %s",
				stream, message.ID, message.Topic)
		}
	case hasFilter == yes && message.Succeeded() && !k.mayBeRetired(message):
		k.count("a message that a changing stream must have")
		if !isStored {
			k.object(lostByReload, k.Settled, c, "the stream %s lacks %s on %s",
				stream, message.ID, message.Topic)
		}
	}
}

// hasFilterFor returns whether the changing stream had a message's topic when that was routed.
func (tl *timeline) hasFilterFor(message *loginMessage) truth {
	if message.Topic == plan.FirstLoginTopic {
		return yes
	}
	filter := plan.Setting{Kind: plan.Filter, Topic: message.Topic}
	return tl.isSet(filter, message.Sent, tl.loginRoutedBy(message))
}

func (tl *timeline) loginRoutedBy(message *loginMessage) time.Duration {
	if message.Answered == never {
		return never
	}
	return tl.routedBy(0, message.Answered)
}

// mayBeRetired reports whether the flow file may have lacked the streams when a message was routed.
func (tl *timeline) mayBeRetired(message *loginMessage) bool {
	return slices.ContainsFunc(tl.absences(), func(absence history.Period) bool {
		return absence.Overlaps(message.Sent, tl.loginRoutedBy(message))
	})
}

// absences returns the times from an empty flow file of site 0 until its streams must be back.
func (tl *timeline) absences() (all []history.Period) {
	for _, d := range tl.Disturbances {
		if d.Do == plan.EmptyFlowFile && tl.setup.SiteOf(d.Node) == 0 {
			all = append(all, history.Period{From: d.From, To: tl.routedBy(0, d.To)})
		}
	}
	return all
}
