package router

import (
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// OfferToEach offers the message that work is routing to each of these ordinary subscriptions, and
// counts a loss for each that cannot take it. publisher is the session that has published the
// message, or zero. [MQTT-3.3.2-3, MQTT-4.5.0-1, MQTT-4.6.0-5, -6]
func (*Router[S, W]) OfferToEach(work W, publisher S, subscriptions []topic.Subscription[S]) {
	for _, s := range subscriptions {
		if declines(s.Options, s.Key == publisher) {
			continue
		}
		outcome := s.Key.Receiver().Offer(work, s, Turn{})
		if outcome.isLoss() {
			work.CountLoss(s.Key, outcome.Cause)
		}
	}
}

// declines reports whether the options of a subscription rule out a message. isOwn says that the
// session has published it [MQTT-3.8.3-3].
func declines(options byte, isOwn bool) bool {
	return isOwn && mqtt.SubscribeOptions(options).NoLocal() || IsPassive(options)
}
