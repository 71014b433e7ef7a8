package broker

import (
	"context"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A Consultant asks a server about the requests of one client, so that the Authorizer need not
// wait. The broker uses Client.Auth as one if Client.Granted is set. Topics have no mount point.
type Consultant interface {
	// Knows reports whether a publish, will or subscription needs no Consult. It must not wait.
	Knows(Access) bool
	// Consult gets the answer, outside of the event loops. An error ends the connection, because
	// before v5 a refusal would look like an acknowledgement.
	Consult(context.Context, Access) error
	// Forget says that the session does not have a subscription. It must not wait.
	Forget(share, filter string)
}

// consultant returns the Consultant that came with the client's login, or nil.
func (who *identity) consultant() Consultant {
	if !who.client.Granted {
		return nil
	}
	by, _ := who.client.Auth.(Consultant)
	return by
}

func (who *identity) mustConsult(a Access) bool {
	by := who.consultant()
	return by != nil && !by.Knows(a)
}

func (who *identity) consult(ctx context.Context, a Access) error {
	if !who.mustConsult(a) {
		return nil
	}
	return who.consultant().Consult(ctx, a)
}

// consultIn is consult for the packet that a batch handles. In an event loop it returns errMayWait,
// so that a worker handles the packet again. A worker commits and flushes bt before it waits.
func (c *conn) consultIn(bt *batch, a Access) error {
	switch {
	case !c.mustConsult(a):
		return nil
	case bt.round != nil:
		return errMayWait
	}
	bt.commitNow(c) // earlier messages must not wait
	bt.flush()
	c.beginWait()
	defer c.endWait()
	return c.consult(c.b.ctx, a)
}

// toPublish returns the question whether the client may publish p. For a delayed message it is
// about the topic without $delayed/N/.
func (who *identity) toPublish(o *Options, p *mqtt.Publish) Access {
	return Access{
		Client: who.client, Action: ActionPublish, QoS: p.QoS, Retain: p.Retain,
		Topic: o.delays.Target(p.Topic),
	}
}

// toSubscribe returns the question for a Consultant about a subscription. filter has the mount
// point, and the topic of the question does not.
func (who *identity) toSubscribe(filter string, o mqtt.SubscribeOptions) Access {
	group, rest, _ := topic.SplitShare(filter)
	return Access{
		Client: who.client, Action: ActionSubscribe, Topic: who.unmount([]byte(rest)), Share: group,
		QoS: o.QoS(),
	}
}

// consultFilters asks about the valid filters of a SUBSCRIBE, except those of feeds.
func (c *conn) consultFilters(bt *batch, all []mqtt.Subscription, feeds foundFeeds) error {
	for _, s := range all {
		if !c.client.Granted || !bt.acceptsFilter(s.Filter) || !feeds[s.Filter].isOrdinary() {
			continue
		}
		if err := c.consultIn(bt, c.toSubscribe(c.mountFilter(s.Filter), s.Options)); err != nil {
			return err
		}
	}
	return nil
}

// consultSession asks about the subscriptions with which c begins.
func (c *conn) consultSession(ctx context.Context, sub *subscriber) error {
	if !c.client.Granted {
		return nil
	}
	all := Session{c.b, sub}.Subscriptions()
	for _, s := range c.automatic(c.b.options.Load()) {
		if !lookUpFeed(c, s, nil).isOrdinary() {
			continue
		}
		s.Filter = c.mountFilter(s.Filter)
		all = append(all, store.Subscription{Filter: s.Filter, Options: byte(s.Options)})
	}
	for _, s := range all {
		if c.b.router.hasFeed(sub, s.Filter) {
			continue // restoreFeeds asks about the filters that it stands for.
		}
		a := c.toSubscribe(s.Filter, mqtt.SubscribeOptions(s.Options))
		if err := c.consult(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

// forgetFilter tells the Consultant of a filter that was refused or has ended.
// It does nothing while a subscription or a feed of the session still needs the filter.
func (c *conn) forgetFilter(filter string) {
	if by := c.consultant(); by != nil && !c.sub.filters.Has(filter) && !standsFor(c, filter) {
		a := c.toSubscribe(filter, 0)
		by.Forget(a.Share, string(a.Topic))
	}
}
