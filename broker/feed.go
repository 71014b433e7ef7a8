package broker

import (
	"context"
	"errors"
	"strings"

	"github.com/uniomq/unio/broker/internal/router"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A FeedSource serves subscriptions whose messages do not come from routing. The broker pulls them
// from a [FeedReader], page by page, and only as fast as the client takes them. Streams and queues
// are read this way.
//
// The subscription of a feed is stored, listed and limited like any other. The Authorizer and the
// Consultant are asked about Feed.Filters in its place, and about the topic of each message. Only
// topics that begin with $ for the client, and shared subscriptions, can belong to a feed.
type FeedSource interface {
	// Reserves reports whether a topic name or filter is below a prefix that the source serves for
	// the clients of a tenant, which may be "". The name has no mount point. Clients cannot publish
	// there, and cannot share a subscription there. Reserves must not wait.
	Reserves(tenant, name string) bool
	// Find returns the feed of a subscription, or nil if the subscription is an ordinary one. An
	// error refuses it with the reason code that the error wraps, and the client gets the text of
	// the error as reason string. Find must not wait.
	Find(FeedRequest) (*Feed, error)
}

// A FeedRequest is a subscription that may be for a feed.
type FeedRequest struct {
	Client     *Client
	MountPoint string
	// Filter is the filter as the client has sent it, without the mount point.
	Filter string
	// Properties are the user properties of SUBSCRIBE. They are valid only during the call.
	Properties []mqtt.UserProperty
	// QoS is the highest one that the subscription can get.
	QoS byte
	// Resumed is true if the session has the feed already, and the broker continues it.
	Resumed bool
	// Adopted is true if the client has subscribed before the feed existed. Properties are lost.
	Adopted bool
}

// A Feed describes what a subscription reads.
type Feed struct {
	// Filter is the filter under which the session keeps the subscription, without the mount point.
	// It begins with $, and is not that of a shared subscription.
	Filter string
	// Filters are the filters that the client must be allowed to subscribe to. They have the mount
	// point, and each message of the feed matches one of them.
	Filters []string
	// Restart makes a session that has the subscription already begin again, without its cursor.
	Restart bool
	// Continues, if it is set, is asked about the cursor of that subscription. If it returns true,
	// Restart has no effect. It must not wait.
	Continues func(cursor []byte) bool
	// TopicPrefix is put in front of the topic of each message that the client gets. It is empty,
	// or the first levels of Filter with the slash after them.
	TopicPrefix string
	// Acknowledged is for a feed that must learn the outcome of each message. Its QoS is at most 1,
	// and it is read only as far as the client's window has room.
	Acknowledged bool
	// Open returns a reader that continues at a cursor, or that begins if the cursor is nil. It may
	// wait. The broker sends SUBACK after Open has returned.
	Open func(ctx context.Context, cursor []byte) (FeedReader, error)
}

// A FeedReader has the messages of a feed for one connection. One goroutine at a time calls it.
//
// If Find, Open or Next fail with an error that wraps mqtt.TopicFilterInvalid, the feed does not
// exist any more. The broker then ends the subscription, and disconnects the client with the text
// of the error. After any other error it closes the reader, and begins again with Find.
type FeedReader interface {
	// Next waits for messages, and returns at most limit of them, which should together have no
	// more than 128 KiB. It should return an empty page after some seconds without a message.
	Next(ctx context.Context, limit int) (FeedPage, error)
	// Cursor returns the position after the last page, or nil if the feed has no positions. For a
	// stored session, the broker stores it in the transaction that queues the page.
	Cursor() []byte
	// Close is the last call. It must not wait.
	Close()
}

// A FeedPage is the result of FeedReader.Next.
type FeedPage struct {
	// Messages are sent in this order, at the QoS of the subscription and without RETAIN. The
	// broker may keep them, and may change the slice.
	Messages []*store.Message
	// Missed is the number of messages that were removed before the reader came to them. They count
	// as dropped, with DropExpired.
	Missed int64
	// Done gets the outcome of each message of an acknowledged feed, by its index: nil, the
	// mqtt.ReasonCode with which the client has refused it, or ErrNotDelivered. There may be no
	// outcome if the connection ends first. Done must not wait, and must not call the broker.
	Done func(index int, outcome error)
}

// ErrNotDelivered is the outcome of a message of a feed that the broker has not sent: the client
// may not receive it, it is too large, or the subscription has ended.
var ErrNotDelivered = errors.New("the message was not sent to the client")

// feedMark marks the options of a feed's match, in the index and in the store. The router
// offers it no message, because a feed pulls its own from a log.
const feedMark = router.Passive

func isFeedSubscription(options byte) bool { return router.IsPassive(options) }

// shownOptions returns options as operators see them: a feed has a Retain Handling of 2, "never".
func shownOptions(options byte) byte {
	if isFeedSubscription(options) {
		return options &^ (1 << 4)
	}
	return options
}

// Deliveries of a feed have its TopicPrefix as their store.Delivery.Group, or feedGroup if there is
// none. So the mark is stored with them, and no group of a shared subscription looks like it.
const feedGroup = "$"

// isShared reports whether a delivery is from a shared subscription.
func isShared(d *store.Delivery) bool { return strings.HasPrefix(d.Group, "$share/") }

// isFromFeed reports whether a delivery is from a feed.
func isFromFeed(d *store.Delivery) bool {
	return d.Group != "" && d.Group != directGroup && !isShared(d)
}

// findFeed asks the sources about a subscription. It returns nil for an ordinary one.
func (o *Options) findFeed(r FeedRequest) (*Feed, error) {
	// The filters of feeds, and those of shared subscriptions, all begin with $.
	if r.Filter[0] != '$' {
		return nil, nil
	}
	for _, source := range o.Feeds {
		feed, err := source.Find(r)
		if feed != nil || err != nil {
			return feed, err
		}
	}
	return nil, nil
}

// reservedByFeed reports whether a FeedSource reserves a name, which has no mount point.
func (o *Options) reservedByFeed(tenant, name string) bool {
	for _, source := range o.Feeds {
		if source.Reserves(tenant, name) {
			return true
		}
	}
	return false
}

// isOnlyForReading reports whether the client must not publish to a topic, because it is below the
// prefix of a feed. The name has the mount point.
func (who *identity) isOnlyForReading(o *Options, name []byte) bool {
	own := len(who.ns.MountPoint)
	return len(name) > own && name[own] == '$' && len(o.Feeds) > 0 &&
		o.reservedByFeed(who.client.TenantName(), string(name[own:]))
}

const whyOnlyForReading = "topics with this prefix are only for subscribing: " +
	"publish to the topic of the message itself"
