package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker/internal/mount"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/limits/metering"
	"github.com/uniomq/unio/internal/lib/sizes"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

const (
	// A feed pulls only while fewer than feedWaiting messages wait in the store's queue, and fewer
	// than feedBuffer bytes in the output.
	feedWaiting = 100
	feedBuffer  = 64 << 10
	// feedRetry is the pause before a feed that has failed is opened again.
	feedRetry = 250 * time.Millisecond
	// emptiedQueuePoll is how often a feed that waits for room looks at the store's queue.
	emptiedQueuePoll = 2 * time.Second
	// cursorInterval is how often the cursor is stored while no message goes through the store.
	cursorInterval = 5 * time.Second
)

// feedPageMessages is the most messages that a feed pulls at once.
func feedPageMessages() int { return sizes.Choose("page of a feed", 256, 1) }

// runningFeed is the subscription of a feed on one connection.
type runningFeed struct {
	set    *feedSet
	ctx    context.Context // It ends with the subscription or with the connection.
	cancel context.CancelFunc
	woken  chan struct{}

	// Only the goroutine of the feed uses these fields, once it has started.
	reader    FeedReader // It is nil while the feed is not open.
	lastSaved time.Time

	// The lock of the connection guards the fields below.
	subscription store.Subscription
	feed         *Feed // It is nil until the source has found a resumed feed.
	cursor       []byte
	started      bool
	awaitsSpace  bool
	awaited      int // This many messages of the feed are in feedSet.awaited.
	page         heldPage
}

// heldPage is a page on its way to the client.
type heldPage struct {
	FeedPage
	// delivery has the QoS and the subscription identifier for all messages.
	delivery store.Delivery
	sent     int   // This many of the messages are finished.
	cost     int64 // The Meter is charged for this many bytes.
}

func (s *feedSet) newFeed(sub store.Subscription, feed *Feed, cursor []byte) *runningFeed {
	f := &runningFeed{
		set: s, woken: make(chan struct{}, 1), subscription: sub, feed: feed, cursor: cursor,
		lastSaved: time.Now(),
	}
	f.ctx, f.cancel = context.WithCancel(s.ctx)
	return f
}

func (f *runningFeed) wake() {
	select {
	case f.woken <- struct{}{}:
	default:
	}
}

// run is the goroutine of the feed. TopicFilterInvalid means that the feed does not exist any more.
// After any other error it is opened again at its cursor.
func (f *runningFeed) run() {
	c := f.set.c
	var panicked error
	defer func() {
		if panicked != nil {
			c.Close(panicked)
		}
	}()
	defer c.containPanic(&panicked, nil)
	if c.Meter != nil {
		c.Meter.Add(metering.Memory, feedCost)
		defer c.Meter.Add(metering.Memory, -feedCost)
	}
	defer f.finish()
	for f.ctx.Err() == nil {
		err := f.step()
		switch {
		case err == nil || f.ctx.Err() != nil:
		case errors.Is(err, mqtt.TopicFilterInvalid):
			f.abandon(err)
			return
		default:
			f.closeReader()
			clock.Sleep(f.ctx, feedRetry)
		}
	}
}

// step opens the feed, or pulls one page and passes it on.
func (f *runningFeed) step() error {
	if f.reader == nil {
		return f.reopen()
	}
	limit := f.awaitPageLimit()
	if limit == 0 {
		return f.ctx.Err()
	}
	page, err := f.reader.Next(f.ctx, limit)
	if err != nil {
		return err
	}
	meter := f.set.c.Meter
	if meter != nil && len(page.Messages) > 0 {
		// Many feeds of a tenant may have found room at once. The feed reads the page again later.
		if err := meter.CheckBuffered(); err != nil {
			return err
		}
	}
	held := f.hold(page)
	if meter != nil {
		meter.Add(metering.Buffered, held.cost)
		defer meter.Add(metering.Buffered, -held.cost)
	}
	// A stored session gets QoS 1 and 2 through its queue, and all other pages wait in memory.
	if f.set.c.sub.Ref() != 0 && held.delivery.QoS > 0 && len(held.Messages) > 0 {
		return f.enqueue(held)
	}
	return f.send(held)
}

// reopen opens the feed at its cursor. What it stands for may have changed, so it asks for the
// rights again.
func (f *runningFeed) reopen() error {
	c := f.set.c
	c.Lock()
	subscription, cursor := f.subscription, f.cursor
	c.Unlock()
	feed, err := findResumed(c, subscription)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(f.ctx, feedOpenTime)
	defer cancel()
	if err := consultFeed(ctx, c, feed, subscription.Options); err != nil {
		return err
	}
	c.Lock()
	before := f.feed
	f.feed = feed
	c.Unlock()
	forgetFilters(c, before)
	if f.isDeniedNow(subscription) {
		return mqtt.NotAuthorized
	}
	reader, err := feed.Open(ctx, cursor)
	if err != nil {
		return err
	}
	f.reader = reader
	return nil
}

// isDeniedNow asks the Authorizer about the feed again. If it is denied, isDeniedNow ends the
// subscription and returns true.
func (f *runningFeed) isDeniedNow(s store.Subscription) bool {
	bt := f.set.c.b.newBatch()
	defer bt.finish(nil)
	return recheckFeed(f.set.c, bt, s.Filter, s.Options)
}

var errFeedNotServed = fmt.Errorf("the broker does not serve this prefix any more: %w",
	mqtt.TopicFilterInvalid)

// findResumed returns the feed of a subscription that the session has.
func findResumed(c *conn, s store.Subscription) (*Feed, error) {
	feed, err := c.b.options.Load().findFeed(FeedRequest{
		Client: c.client, MountPoint: c.ns.MountPoint,
		Filter: strings.TrimPrefix(s.Filter, c.ns.MountPoint),
		QoS:    mqtt.SubscribeOptions(s.Options).QoS(), Resumed: true,
	})
	if feed == nil && err == nil {
		return nil, errFeedNotServed
	}
	return feed, err
}

// abandon ends a subscription whose feed does not exist any more. MQTT can tell the client only by
// ending the connection.
func (f *runningFeed) abandon(cause error) {
	c := f.set.c
	c.Lock()
	filter := f.subscription.Filter
	c.Unlock()
	if !f.set.takeTurn(f.ctx) {
		return
	}
	_, _ = f.set.commit(func(bt *batch) { c.unsubscribe(bt, filter) }) // It handles a failure.
	f.set.endTurn()
	if event := c.b.options.Load().Events.Limited; event != nil {
		event(c.client, filter, cause)
	}
	c.Close(WithReason(cause, textWithoutCode(cause)))
}

// finish is the end of the goroutine. After UNSUBSCRIBE the client still answers the messages that
// it has, and after a failed write its answers are still read. So the reader stays open for their
// outcomes.
func (f *runningFeed) finish() {
	s := f.set
	defer f.closeReader()
	f.cancel()
	for {
		s.c.Lock()
		f.dropPage()
		awaited := f.awaited
		s.c.Unlock()
		if awaited == 0 || s.attached.Err() != nil {
			break
		}
		select {
		case <-f.woken:
		case <-s.attached.Done():
		}
	}
	if s.takeTurn(s.ctx) {
		s.saveCursors()
		s.endTurn()
	}
}

func (f *runningFeed) closeReader() {
	if f.reader != nil {
		f.reader.Close()
		f.reader = nil
	}
}

// awaitPageLimit waits until the feed may pull, and returns how many messages. It returns 0 if the
// feed ends first.
func (f *runningFeed) awaitPageLimit() int {
	c := f.set.c
	for f.ctx.Err() == nil {
		if f.lacksResources() {
			clock.Sleep(f.ctx, bufferPoll)
			continue
		}
		bt := c.b.newBatch()
		c.Lock()
		limit := f.pageLimit(bt)
		f.awaitsSpace = limit == 0
		c.Unlock()
		bt.finish(nil)
		if limit > 0 {
			return limit
		}
		select {
		case <-f.woken:
		case <-time.After(emptiedQueuePoll):
			f.set.noteEmptiedQueue()
		case <-f.ctx.Done():
		}
	}
	return 0
}

// noteEmptiedQueue lets the feeds go on if their messages have left the store's queue without being
// sent, for example because an operator has emptied it.
func (s *feedSet) noteEmptiedQueue() {
	c := s.c
	c.Lock()
	until, isWaiting := s.queuedUntil, s.queuedUntil > c.cursor
	c.Unlock()
	if !isWaiting {
		return
	}
	waiting, err := c.b.store.Waiting(c.sub.Ref())
	c.Lock()
	defer c.Unlock()
	if err == nil && waiting.Messages == 0 && s.queuedUntil == until {
		s.queuedUntil = 0
	}
}

// lacksResources reports whether the broker, or the account of the client, has no room for a page.
func (f *runningFeed) lacksResources() bool {
	c := f.set.c
	if c.Meter != nil && (c.Meter.CheckBuffered() != nil || c.Meter.OutrunsStore(writeShare)) {
		return true
	}
	return c.b.memory.IsExhausted() ||
		c.sub.Ref() != 0 && c.b.staller != nil && c.b.staller.Stalled() != nil
}

// pageLimit returns how many messages the feed may pull now. The caller holds the lock.
func (f *runningFeed) pageLimit(bt *batch) int {
	s, c := f.set, f.set.c
	// The last page must be sent first, and none is pulled while the connection moves to another
	// broker.
	if m := c.movable(); f.unsent() > 0 || m != nil && m.isRequested.Load() {
		return 0
	}
	if c.Load() >= min(feedBuffer, bt.maxBuffered()) {
		c.WantRoom()
		bt.markDirty(c)
		return 0
	}
	limit, queued := feedPageMessages(), 0
	qos := mqtt.SubscribeOptions(f.subscription.Options).QoS()
	if c.sub.Ref() != 0 && qos > 0 {
		queued = int(max(s.queuedUntil, c.cursor) - c.cursor)
		if queueLimit := c.sub.clientBound(bt.o).assured().Messages; queueLimit > 0 {
			limit = min(limit, max(queueLimit/4, 1)) // The rest is left for other subscriptions.
		}
		if queued >= min(feedWaiting, limit) || queued > 0 && s.queuedLarge {
			return 0
		}
	}
	// Such a feed takes no more than the client's window has room for.
	if f.feed.Acknowledged && qos > 0 {
		return min(limit, max(c.sess.Room()-queued, 0))
	}
	return limit
}

// hold prepares a page for the client. It counts what was missed, and replaces the messages that
// the subscription must not get with nil.
func (f *runningFeed) hold(page FeedPage) heldPage {
	c := f.set.c
	c.Lock()
	s, filters, group := f.subscription, f.feed.Filters, cmp.Or(f.feed.TopicPrefix, feedGroup)
	c.Unlock()
	if page.Missed > 0 { // The events get one drop for all of them.
		c.b.counters.dropped[DropExpired].Add(page.Missed - 1)
		c.sess.Count().Out.Dropped.Add(uint32(page.Missed - 1))
		c.b.drop(c.sub, DropExpired, s.Filter, "")
	}
	options := mqtt.SubscribeOptions(s.Options)
	held := heldPage{
		FeedPage: page,
		delivery: store.Delivery{QoS: options.QoS(), SubscriptionID: s.ID, Group: group},
	}
	for i, m := range page.Messages {
		isOwn := options.NoLocal() && c.b.sessionOf(m) == c.sub.key
		if isOwn || !mount.IsVisible(c.ns.MountPoint, filters, m.Topic) {
			page.Messages[i] = nil
			held.done(i, ErrNotDelivered)
			continue
		}
		held.cost += metering.MessageCost(m)
	}
	return held
}

func (p *heldPage) done(index int, outcome error) {
	if p.Done != nil {
		p.Done(index, outcome)
	}
}

// giveBack reports the messages that were not sent as not delivered.
func (p *heldPage) giveBack() {
	for ; p.sent < len(p.Messages); p.sent++ {
		if p.Messages[p.sent] != nil {
			p.done(p.sent, ErrNotDelivered)
		}
	}
}

// send makes a page wait in memory, and sends as much of it as there is room for.
func (f *runningFeed) send(page heldPage) error {
	s, c := f.set, f.set.c
	if !f.accept(page, f.reader.Cursor()) {
		page.giveBack()
		return net.ErrClosed
	}
	if c.sub.Ref() != 0 && time.Since(f.lastSaved) >= cursorInterval && s.takeTurn(f.ctx) {
		s.saveCursors()
		s.endTurn()
		f.lastSaved = time.Now()
	}
	return nil
}

// accept is the part of send that needs the lock. It returns false if the feed has ended.
func (f *runningFeed) accept(page heldPage, cursor []byte) bool {
	c := f.set.c
	defer c.Meter.AwaitTurn().End()
	bt := c.b.newBatch()
	defer bt.finish(nil)
	c.Lock()
	defer c.Unlock()
	if c.phase != session.Live || f.ctx.Err() != nil {
		return false
	}
	f.set.unsaved = f.set.unsaved || !slices.Equal(f.cursor, cursor)
	f.page, f.cursor = page, cursor
	bt.grown += page.cost
	if c.Meter != nil {
		c.Meter.Add(metering.Buffered, page.cost)
	}
	c.pump(bt)
	return true
}

// unsent returns how many messages wait in memory. The caller holds the lock.
func (f *runningFeed) unsent() int { return len(f.page.Messages) - f.page.sent }

// dropPage gives up the page in memory. The caller holds the lock.
func (f *runningFeed) dropPage() {
	f.page.giveBack()
	if meter := f.set.c.Meter; meter != nil {
		meter.Add(metering.Buffered, -f.page.cost)
	}
	f.page = heldPage{}
}

// sendPage sends the page in memory, as far as there is room. The caller holds the lock.
func (f *runningFeed) sendPage(bt *batch) {
	s, c, p := f.set, f.set.c, &f.page
	d := &bt.delivery
	for ; p.sent < len(p.Messages); p.sent++ {
		*d = p.delivery
		d.Message = p.Messages[p.sent]
		if d.Message == nil {
			continue
		}
		if d.QoS > 0 {
			d.PacketID = c.sess.NextID()
		}
		if !f.maySend(bt, d) {
			return
		}
		if p.Done != nil {
			// A page in memory has no ordinals, but the client's answer is found by one.
			s.lastNumber++
			d.Ordinal = s.lastNumber
		}
		sent := c.sendKept(bt, d)
		switch {
		case p.Done == nil:
		case !sent:
			p.Done(p.sent, ErrNotDelivered)
		case d.QoS == 0:
			p.Done(p.sent, nil)
		default:
			s.await(d.Ordinal, awaitedOutcome{f, p.Done, p.sent})
		}
	}
	f.dropPage()
}

// maySend reports whether the window, the output and the rates have room for a delivery. If not,
// pump is called when that changes. The caller holds the lock.
func (f *runningFeed) maySend(bt *batch, d *store.Delivery) bool {
	c := f.set.c
	if d.QoS > 0 && !c.sess.CanSend(d.PacketID) {
		return false
	}
	load := c.Load()
	if load >= min(2*feedBuffer, bt.maxBuffered()) ||
		load > 0 && c.Meter != nil && !c.Meter.AllowsBacklog(int64(c.Buffered())) {
		c.WantRoom()
		bt.markDirty(c)
		return false
	}
	return !c.isOverRate(bt, len(d.Message.Payload))
}

// enqueue puts a page into the queue of a stored session, together with the cursor after it.
func (f *runningFeed) enqueue(page heldPage) error {
	s, c := f.set, f.set.c
	if !s.takeTurn(f.ctx) {
		page.giveBack()
		return net.ErrClosed
	}
	defer s.endTurn()
	cursor := f.reader.Cursor()
	c.Lock()
	f.cursor = cursor
	if page.Done != nil {
		// The client may answer a message before the commit has returned its ordinal. early keeps
		// such answers for awaitQueued.
		s.early = make(map[uint64]error)
	}
	c.Unlock()
	var size int64
	// A commit that fails closes the connection, so the cursor need not be taken back.
	ordinals, err := s.commit(func(bt *batch) {
		for _, m := range page.Messages {
			if m != nil {
				page.delivery.Message = m
				bt.enqueue(c.sub, page.delivery, 0)
				size += m.Size()
			}
		}
		bt.grown += size
		if cursor != nil {
			s.stageCursors(bt)
		}
	})
	f.lastSaved = time.Now()
	c.Lock()
	defer c.Unlock()
	if err == nil && len(ordinals) > 0 {
		s.queuedUntil, s.queuedLarge = max(s.queuedUntil, slices.Max(ordinals)), size > feedBuffer
		f.awaitQueued(page, ordinals)
	}
	s.early = nil
	return err
}

// awaitQueued notes the ordinals that the messages of a page have got. The caller holds the lock.
func (f *runningFeed) awaitQueued(page heldPage, ordinals []uint64) {
	if page.Done == nil {
		return
	}
	for i, m := range page.Messages {
		if m == nil {
			continue
		}
		// The store gives no ordinal to a delivery that it has not queued.
		if ordinals[0] == 0 {
			page.Done(i, ErrNotDelivered)
		} else {
			f.set.await(ordinals[0], awaitedOutcome{f, page.Done, i})
		}
		ordinals = ordinals[1:]
	}
}
