package routing

import (
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/store"
)

// The view is what this node knows of the cluster: the links, the peers (nodes that have a link or
// had one until lately), and the owner of each shard. An epoch numbers the ownerships of a shard,
// and is higher for each later one. The feed of a shard is its filters and retained messages, which
// its owner sends to all nodes. The routes are the filters so learned, each leading to a shard or
// to the clean sessions of a node.
//
// Each destination has a stream in outbound, with the messages (transfers) that it still lacks. A
// shard whose filters are unknown gets all messages at QoS 1 and 2. So when its feed is lost, the
// nodes with data send each other its last filters, which is called a record. A claim is a node's
// request to the owner of a client's shard to let the client connect. timeouts.grace is the time
// within which a node notices that a link has ended.

// coordinator changes the view, and lets all parts react in the same step.
type coordinator struct {
	parts
	superseded func(shard byte, epoch uint64) // This is Options.Superseded.
	serves     func() bool                    // This is Options.Serves.
	isReplaced func(node uint64) bool         // This is Options.IsReplaced.
	ready      chan struct{}                  // It is closed when all filters are known.
	readyOnce  sync.Once

	// The lock of the view guards these.
	deferred          []func()
	listeners         ownListeners
	lastTimeBroadcast time.Time
}

func newCoordinator(p parts, o Options) *coordinator {
	return &coordinator{
		parts: p, superseded: o.Superseded, serves: o.Serves, isReplaced: o.IsReplaced,
		ready: make(chan struct{}), listeners: ownListeners{frame: listenersFrame(nil)},
	}
}

// locked calls fn with the write lock of the view, so fn may use all parts without their locks.
// After unlocking, it runs the callbacks that any part has deferred meanwhile. The caller holds no
// lock. The coordinator's other methods, but for run and isHealthy, are called within locked.
func (c *coordinator) locked(fn func()) {
	c.view.mu.Lock()
	fn()
	deferred := slices.Concat(c.deferred, c.gaps.takeDeferred(), c.outbound.takeDeferred(),
		c.inbound.takeDeferred(), c.feeds.takeDeferred(), c.announcements.takeDeferred(),
		c.claims.takeDeferred(), c.wills.takeDeferred(), c.calls.takeDeferred())
	c.deferred = nil
	c.view.mu.Unlock()
	for _, call := range deferred {
		call()
	}
}

// afterUnlock makes the current call of locked run fn when it has released the lock.
func (c *coordinator) afterUnlock(fn func()) { c.deferred = append(c.deferred, fn) }

// tickEvery is how often a node looks for what is overdue.
const tickEvery = 50 * time.Millisecond

// run calls tick at each tickEvery until the Node is closed. The steps that call the broker or the
// options run outside the lock.
func (c *coordinator) run() {
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		select {
		case now := <-t.C:
			healthy := c.isHealthy()
			c.locked(func() { c.tick(now, healthy) })
			// Send the replies that have waited for slow subscribers here, if these have caught up.
			c.inbound.retryDelayedReplies()
			// Tell the others in which shards here a shared subscription has no connected member.
			c.feeds.broadcastAbsent()
		case <-c.view.stop:
			return
		}
	}
}

// isHealthy calls Options.Serves, but not while the node is still being set up. The caller holds no
// lock.
func (c *coordinator) isHealthy() bool {
	started := false
	c.view.read(func() { started = c.view.links[c.view.id] })
	return !started || c.serves == nil || c.serves()
}

// tick does the periodic work of all parts in one step: retries, timeouts, and what follows from
// links that have been missing for long. healthy is the result of Options.Serves.
func (c *coordinator) tick(now time.Time, healthy bool) {
	// A client waits longer for the grant of its claim on a healthy node: see claimTimeout.
	c.view.healthy = healthy
	// A long gap since the last tick means that the process was paused. The node then distrusts its
	// view until catchUp has exchanged barriers with the other nodes.
	c.view.noteTick(now)
	c.catchUp(now)
	// Send what other nodes get periodically: changed listeners, the time and pings. Then send
	// again the messages that they have refused.
	c.listeners.broadcastChange(c.view, now)
	c.broadcastTime(now)
	c.pulse.tick(now)
	c.outbound.retry()
	// Go on without the nodes that stay away, and tell the others which these are.
	c.gaps.announceLeftOut(now, c.pulse)
	c.forgetLostNodes(now)
	// If this node is the one that is cut off, disconnect the subscribers that may miss messages.
	c.gaps.noteIsolation(now)
	// Go on without the owners of shards that stay away, and store the last filters of these.
	c.updateRecords()
	c.records.save()
	// Fail the messages whose publishers have waited too long.
	c.outbound.expire(now)
	// Request new feeds of the shards whose retained messages may differ from their owner's.
	c.inbound.requestFeeds()
	// Decide for each shard here whether its retained messages are too many for all nodes.
	c.feeds.repartition()
	// Copy wills to other nodes, and have the due ones published.
	c.wills.tick(now)
	// A SUBACK waits until the other nodes know its filters. A round finds that out: it sends each
	// node a barrier, a frame that is acknowledged when all before it are handled. Acknowledge the
	// barriers of others that need wait no longer, then repeat, fail or end this node's rounds.
	c.outbound.answerBarriers()
	c.announcements.noteMissingFeeds(now)
	c.announcements.retryQuorumRounds(now)
	c.announcements.complete(now)

	c.checkReady()
}

// checkReady closes c.ready if the node knows all shards, and the other nodes have had the time to
// link with it.
func (c *coordinator) checkReady() {
	v := c.view
	if v.knowsAllFilters() && (!v.lacksLinks() || time.Now().After(v.graceEnds)) {
		c.readyOnce.Do(func() { close(c.ready) })
	}
}

// linkUp adds a link to the view. It sends the other node the state that it needs of this one, such
// as filters, wills and feeds, and then the messages that have waited for the link.
func (c *coordinator) linkUp(to uint64) {
	v := c.view
	// Retained messages that have waited while this node was cut off are out of date, and must not
	// replace what the others have retained since.
	if c.gaps.wasIsolated && !v.hasQuorum() {
		c.outbound.abandonRetained()
	}
	v.links[to] = true
	// If the node is catching up after a pause, it counts its rounds anew, to include this link.
	v.pause.rounds = -1
	if v.peers[to] == nil {
		// The node is new or was forgotten. newPeer notes whether messages have left it out.
		v.peers[to] = c.gaps.newPeer(to)
	}
	c.gaps.sendGapReport(to) // It must hear of missed messages before it gets new ones.
	v.peers[to].downSince = time.Time{}
	// Each shard refuses the node's messages until that sends from its first unanswered one.
	c.inbound.linkUp(to)
	if to != v.id {
		// The node gets, in this order: the filters of the clean sessions here, the nodes that this
		// one has lost, a ping, copies of wills, the feeds of the shards here, the listeners, and
		// the shared subscriptions without a connected member.
		v.send(to, cleanFiltersFrame(c.feeds.clean.list()))
		c.gaps.sendLeftOut(to)
		c.pulse.linkUp(to)
		c.wills.linkUp(to)
		c.feeds.linkUp(to)
		v.send(to, c.listeners.frame)
		c.routes.exchangeAbsent(to)
	}
	// Send the last filters of ownerless shards, the waiting messages, and the barriers of the
	// SUBACKs that are pending. These steps also run for this node's link to itself. The barriers
	// come last, so that their acknowledgement covers all that was sent before.
	c.records.linkUp(to)
	c.outbound.linkUp(to)
	c.announcements.linkUp(to)
}

// linkDown removes a link from the view, and lets each part drop or fail what depended on it. The
// shards of the other node count as unknown from now on. Its routes and the messages for it stay,
// because it may be back soon.
func (c *coordinator) linkDown(to uint64) {
	v, now := c.view, time.Now()
	delete(v.links, to)
	// If the node is catching up after a pause, it counts its rounds of barriers anew.
	v.pause.rounds = -1
	// forgetLostNodes counts from downSince. The node's filters are soon treated as unknown.
	v.peers[to].downSince, v.peers[to].hasSentFilters = now, false
	// The other node may need this long to notice, and SUBACKs wait until it has.
	v.linksNoticed = now.Add(v.timeouts.grace)
	v.graceEnds = v.linksNoticed
	// The silence begins after which the node's wills are published, and calls to it fail.
	c.wills.linkDown(to, now)
	c.calls.linkDown(to)
	// A report of missed messages precedes the first ping on a link. So a node that has answered
	// one has got the report, and the next link need not repeat it.
	if c.pulse.hasAnswered(to) {
		v.peers[to].needsGapReport = false
	}
	// The node may never tell those that its messages have left out, so this one does.
	c.gaps.reportInPlaceOf(v.peers[to])
	// Forget its pings, its clients, its unsent feeds, the frames in flight, and its records of
	// ownerless shards.
	c.pulse.linkDown(to)
	c.claims.linkDown(to)
	c.feeds.linkDown(to)
	c.inbound.linkDown(to)
	c.outbound.linkDown(to)
	c.records.linkDown(to)
	// The retained messages of its shards stay. If only this link is cut, they may be replaced
	// there, so new subscriptions wait: see view.missesFeeds.
	for shard := range store.Shards {
		if v.owner(byte(shard)) == to {
			c.noteFeedLost(byte(shard))
		}
	}
	c.updateRecords()
	// Open rounds of barriers no longer wait for the node's answer.
	c.announcements.linkDown(to, now)
}

// forgetLostNodes drops the routes and the waiting messages of the nodes that have had no link for
// timeouts.grace, so that publishers no longer wait for them. It notes what their clean sessions
// miss by that. A node without a quorum forgets nobody, because it may itself be the one that is
// cut off.
func (c *coordinator) forgetLostNodes(now time.Time) {
	if !c.gaps.hasLastingQuorum(now) {
		return
	}
	for id, p := range c.view.peers {
		if p.downSince.IsZero() || now.Sub(p.downSince) < c.view.timeouts.grace {
			continue
		}
		c.routes.removeNode(id)
		// This decides whether the node is told of missed messages if it returns. It must precede
		// outbound.removeNode, which ends the transfers.
		c.gaps.noteForgotten(id, p.downSince, c.outbound.hasTransfersTo(id) || p.needsGapReport)
		// Node.Gaps reports this count of shared messages at QoS 2 that may have reached no member.
		c.gaps.unconfirmed += c.outbound.removeNode(id)
		delete(c.view.peers, id)
	}
}

// updateRecords records the last filters of the shards whose feed is lost. Once a quorum has
// recorded a shard, the messages that these filters do not match stop waiting for it.
func (c *coordinator) updateRecords() {
	c.records.recordShardsWithoutFeed()
	for _, shard := range c.records.countVotes() {
		c.outbound.dropUnwanted(shard)
	}
}

// gainShard makes this node the owner of a shard in its view. It removes the routes that led to the
// former owner, sends the other nodes the shard's feed, and delivers what has waited for an owner.
func (c *coordinator) gainShard(shard byte, epoch uint64) {
	v := c.view
	// Another node has gained the shard in a later epoch already. The broker has just loaded the
	// retained messages of the store here, so the next tick requests that node's feed. The store is
	// told to give the shard up.
	if latest := v.shards[shard].epoch; epoch < latest {
		c.inbound.noteRetainedChange(shard)
		c.reportSuperseded(shard, latest)
		return // The loss of the shard follows.
	}
	c.setOwner(shard, v.id, epoch)
	// own has the filters of the shard's stored sessions, which the broker has just loaded.
	own, to := c.feeds.stored[shard].list(), destination{shard: shard}
	// Messages have waited for the shard while its filters were unknown. The filters are routes for
	// a moment, to drop the messages that match none.
	if len(c.outbound.shardStreams[shard].transfers) > 0 {
		c.routes.replace(to, own)
		c.outbound.dropUnwanted(shard)
	}
	// The broker matches its own sessions itself. Only their shared subscriptions need routes.
	c.routes.replace(to, nil)
	for _, filter := range own {
		c.routes.addOwn(filter, to)
	}
	// SUBACKs wait until a node without a link here has noticed that the former owner is gone.
	v.graceEnds = time.Now().Add(v.timeouts.grace)
	// Send all other nodes the shard's filters and retained messages.
	c.feeds.gainShard(shard)
	c.resumeShard(shard)
}

// loseShard drops what this node has kept as the owner of a shard: who has its clients, its stored
// numbers, its outbox and its filters. If the view had this node as the owner, it tells the others,
// and messages for the shard wait for the next one.
func (c *coordinator) loseShard(shard byte) {
	v := c.view
	c.claims.dropHolders(shard)
	// These registers have the latest numbers of the shard's retained topics and connections.
	c.inbound.topics[shard], c.claims.clients[shard] = nil, nil
	// The outbox is stored in the shard, so the next owner delivers what is left.
	c.outbound.dropOutbox(shard)
	// The store may have replaced retained messages in a failed gain. So if the view has another
	// owner, the next tick requests its feed.
	c.inbound.noteRetainedChange(shard)
	own, to := c.feeds.stored[shard].list(), destination{shard: shard}
	if v.owns(shard) {
		c.routes.replace(to, own) // The next owner has the same sessions.
		v.broadcast(lostFrame(shard, v.shards[shard].epoch))
		v.shards[shard].owner = 0
		c.noteFeedLost(shard)
	}
	// Remove the routes that gainShard has added for the shared subscriptions here.
	for _, filter := range own {
		c.routes.removeOwn(filter, to)
	}
	c.feeds.loseShard(shard)
	c.updateRecords()
}

// learnFeed handles the feed of a shard, by which a node says that it owns the shard, and sends its
// filters and retained messages. Unless a later owner is known, these replace what this node had,
// and the messages that have waited for the shard are sent if they match.
func (c *coordinator) learnFeed(from uint64, f *shardFeed, filters *preparedFilters) {
	s := c.view.shards[f.shard]
	if f.epoch < s.epoch || f.epoch == s.epoch && s.owner != from && s.owner != 0 {
		return // It is from an earlier owner.
	}
	if c.view.owns(f.shard) {
		c.reportSuperseded(f.shard, f.epoch) // The store here must give the shard up.
	}
	c.setOwner(f.shard, from, f.epoch)
	c.routes.replacePrepared(destination{shard: f.shard}, filters)
	// The broker gets the feed's retained messages, or learns that only the owner keeps them.
	c.feeds.learnRetainedOf(f)
	c.outbound.dropUnwanted(f.shard)
	c.resumeShard(f.shard)
}

// learnLost handles the news that a node has lost a shard. The routes stay, because the next owner
// has the same sessions.
func (c *coordinator) learnLost(from uint64, shard byte, epoch uint64) {
	if s := &c.view.shards[shard]; s.owner == from && s.epoch == epoch {
		s.owner = 0
		c.noteFeedLost(shard)
		c.updateRecords()
	}
}

// learnCleanFilters replaces the routes to the clean sessions of another node, which sends their
// filters first on each link. Messages that have waited for them and match none are dropped.
func (c *coordinator) learnCleanFilters(from uint64, filters *preparedFilters) {
	c.routes.replacePrepared(nodeDestination(from), filters)
	c.view.peers[from].hasSentFilters = true
	c.outbound.dropUnwantedByNode(from)
}

func (c *coordinator) reportSuperseded(shard byte, epoch uint64) {
	if c.superseded != nil {
		c.afterUnlock(func() { c.superseded(shard, epoch) })
	}
}

// setOwner notes the owner of a shard, whose filters the caller puts into the routes. If this node
// had recorded the shard as ownerless, it withdraws that record. Until the linked nodes have
// handled the withdrawal it acknowledges no new subscriptions, which the record would lack.
func (c *coordinator) setOwner(shard byte, owner, epoch uint64) {
	c.view.shards[shard] = shardState{owner: owner, epoch: epoch}
	// From now on, only the messages that match the shard's filters are addressed to it.
	c.view.withFeed.Add(shard)
	if !c.records.withdraw(shard) {
		return
	}
	c.announcements.announceToLinked(func() {
		c.locked(func() {
			// The barriers of new subscriptions that the withdrawal has held up are acknowledged.
			c.records.endWithdrawal()
			c.outbound.answerBarriers()
		})
	})
}

// noteFeedLost notes that a shard has lost its owner, or that this node has lost the link to it.
func (c *coordinator) noteFeedLost(shard byte) {
	c.view.shards[shard].feedLostAt = time.Now()
	c.view.withFeed.Remove(shard)
	// All its messages count as unsent again, and wait for the next feed.
	c.outbound.restartStream(&c.outbound.shardStreams[shard])
}

// resumeShard sends the owner of a shard all messages, wills and claims that have waited for it.
func (c *coordinator) resumeShard(shard byte) {
	c.outbound.restartStream(&c.outbound.shardStreams[shard])
	if c.view.links[c.view.owner(shard)] {
		c.wills.ownerChanged(shard)
		c.claims.repeatClaims(shard)
	}
	c.checkReady()
}
