package broker

import (
	"context"
	"net"
	"slices"

	"github.com/uniomq/unio/broker/internal/filterset"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/topic"
)

// Recheck asks the Authorizer again about the subscriptions of connected clients, and ends those
// that it denies now. Call it after the rules of the Authorizer have changed. which selects the
// clients; nil selects all. Recheck returns the number of subscriptions that it has ended.
//
// The client does not learn about this, because MQTT has no packet for it. Messages that wait for
// the client are not delivered if they match no other subscription of the client. For a session
// without a connection, the broker asks the Authorizer when the client connects again, because only
// then it knows who the client is. Publishing and receiving need no Recheck: the Authorizer is
// asked about each message. If a client may subscribe but not receive, its subscription stays, and
// delivers nothing. The questions of a Recheck have Access.Existing set.
func (b *Broker) Recheck(which func(*Client) bool) (ended int) {
	b.rechecks.Add(1)
	conns := slices.DeleteFunc(b.connections.list(), func(c *conn) bool {
		return !c.accepted() || which != nil && !which(c.client)
	})
	for _, c := range conns {
		if c.sub.conn.Load() == c {
			ended += b.recheckOne(c)
		}
	}
	return ended
}

// RecheckClient is Recheck for one client. It does not look at the others.
func (b *Broker) RecheckClient(client *Client) (ended int) {
	b.rechecks.Add(1)
	if c := b.sessions.connOfClient(client); c != nil && c.accepted() && c.sub.conn.Load() == c {
		return b.recheckOne(c)
	}
	return 0
}

func (b *Broker) recheckOne(c *conn) int {
	bt := b.newBatch()
	defer bt.finish(nil)
	defer func() { // this is not the goroutine of the connection, which would recover by itself
		if v := recover(); v != nil {
			b.reportPanic(c.client, v, nil)
			bt.lockAndCloseAfter(c, mqtt.ImplementationSpecificError)
		}
	}()
	return c.recheck(bt)
}

// recheck asks the Authorizer about all subscriptions of c, and returns how many it has ended.
func (c *conn) recheck(bt *batch) (ended int) {
	if bt.o.Authorizer == nil || !c.ns.hasClients() { // each message of a Link is checked
		return 0
	}
	for _, filter := range c.sub.filters.All() {
		s, ok := c.b.router.Find(c.sub, filter)
		if !ok {
			continue
		}
		// A subscription to a stream or a queue is checked, and ended, by its feed.
		if isFeedSubscription(s.Options) {
			if recheckFeed(c, bt, filter, s.Options) {
				ended++
			}
			continue
		}
		group, rest, _ := topic.SplitShare(filter)
		a := Access{
			Client: c.client, Action: ActionSubscribe, Topic: []byte(rest), Share: group,
			QoS: mqtt.SubscribeOptions(s.Options).QoS(), Existing: true,
		}
		if !bt.judged(a.Action, bt.o.may(&a)) && c.revoke(bt, filter) {
			ended++
		}
	}
	return ended
}

// revoke ends a subscription that the Authorizer denies. Messages that wait only because of it will
// not be delivered. revoke reports whether there was such a subscription.
func (c *conn) revoke(bt *batch, filter string) bool {
	_, rest, _ := topic.SplitShare(filter)
	c.sub.revoke(rest)
	c.endSearch(filter)
	return c.unsubscribe(bt, filter)
}

// revoke remembers the filter of a subscription that was denied. Messages for it may wait in the
// session, maybe until the client connects again. isRevoked finds them.
func (s *subscriber) revoke(filter string) {
	if s.revoked.Load() == nil {
		s.revoked.CompareAndSwap(nil, new(filterset.Set))
	}
	if revoked := s.revoked.Load(); !revoked.Has(filter) {
		revoked.Add(filter)
		s.Meter().Grow(metering.Session, filterCost(filter))
	}
}

// isRevoked reports whether a topic name matches only subscriptions that were revoked.
func (s *subscriber) isRevoked(name string) bool {
	revoked := s.revoked.Load()
	return revoked != nil &&
		revoked.Any(func(filter string) bool { return topic.Match(filter, name) }) &&
		!s.filters.Any(func(filter string) bool {
			_, rest, _ := topic.SplitShare(filter)
			return topic.Match(rest, name)
		})
}

// RecheckLogins makes the broker check each login that is in progress once more at its end. It is
// for a change of users, rules or certificates. The broker then calls ListenerOptions.Verify, the
// Authenticator if it is a Revalidator, and the Authorizer about ActionConnect.
//
// Call RecheckLogins after the change. Then call Clients, to find connected clients that must be
// disconnected. In this order no client escapes: a client that is not in the list yet is checked
// again. Recheck includes RecheckLogins.
func (b *Broker) RecheckLogins() { b.rechecks.Add(1) }

// recheckLogin checks a login again if RecheckLogins was called since the last check. It may wait.
func (c *conn) recheckLogin(ctx context.Context, nc net.Conn, in *login) error {
	now := c.b.rechecks.Load()
	if now == in.rechecks {
		return nil
	}
	in.rechecks = now
	if verify := c.ns.current().Verify; verify != nil {
		if err := verify(nc); err != nil {
			return authError(err)
		}
	}
	if r, ok := c.b.options.Load().Authenticator.(Revalidator); ok {
		if err := r.Revalidate(ctx, c.client); err != nil {
			return authError(err)
		}
	}
	return c.mayConnect(&c.b.environment)
}
