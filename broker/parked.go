package broker

import "github.com/uniomq/unio/store"

// parkedMark is the only subscription of a parked session. No client can have its options, routing
// skips it, and it is stored and moves with the session.
var parkedMark = store.Subscription{Filter: "$parked", Options: feedMark | ownLimit}

// Park keeps a closed mailbox for its program. It loses its subscriptions and keeps its messages.
// Until the mailbox is opened again, no client can use its id, and only [Broker.RemoveSession]
// changes it.
func (s Session) Park() error {
	if all, _ := s.CountSubscriptions(); all == 1 && s.Parked() {
		return nil
	}
	if err := s.holdClosed(); err != nil {
		return err
	}
	defer s.b.sessions.Release(s.sub)
	bt := s.b.newBatch()
	defer bt.finish(nil)
	for _, filter := range s.sub.filters.All() {
		s.b.router.removeSubscription(bt, s.sub, filter)
	}
	s.b.router.addSubscription(bt, s.sub, parkedMark)
	return nil
}

// Resubscribe gives a parked mailbox the subscriptions with which it is about to be opened. Unlike
// opening, this does not wait for the store. So from now on the broker keeps or refuses the
// messages of the mailbox, even if the disk hangs.
func (s Session) Resubscribe(o MailboxOptions) error {
	if err := o.check(); err != nil {
		return err
	}
	if err := s.holdClosed(); err != nil {
		return err
	}
	defer s.b.sessions.Release(s.sub)
	if !s.Parked() {
		return nil
	}
	bt := s.b.newBatch()
	defer bt.finish(nil)
	for _, subscription := range o.subscriptions() {
		if !s.sub.filters.Has(subscription.Filter) {
			s.b.router.addSubscription(bt, s.sub, subscription)
		}
	}
	return nil
}

// Parked reports whether the session is a mailbox that [Session.Park] keeps.
func (s Session) Parked() bool { return s.b.router.isParked(s.sub) }
