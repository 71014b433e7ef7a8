package broker

import (
	"slices"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// SetFullElsewhere says which mailboxes with Refuse are full at other brokers of the cluster, until
// the next call. This broker then refuses the messages that they would get, too.
func (b *Broker) SetFullElsewhere(all []MailboxOptions) {
	n := len(all)
	if before := b.fullElsewhere.Swap(&all); before != nil {
		n -= len(*before)
	}
	b.fullMailboxes.Add(int64(n))
}

// overflowsElsewhere reports whether bt.message would go to one of these mailboxes.
func (b *Broker) overflowsElsewhere(bt *batch) bool {
	all := b.fullElsewhere.Load()
	if all == nil || bt.message.qos == 0 {
		return false
	}
	matches := func(s store.Subscription) bool {
		return mqtt.SubscribeOptions(s.Options).QoS() > 0 && topic.Match(s.Filter, bt.message.topic)
	}
	return slices.ContainsFunc(*all, func(o MailboxOptions) bool {
		return slices.ContainsFunc(o.Filters, matches) && (&mailbox{o: o}).refuses(bt)
	})
}
