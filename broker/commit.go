package broker

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker/internal/ownership"
	"github.com/uniomq/unio/broker/internal/session"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// ack is a packet that the broker must send to a client as an answer: PUBACK, PUBREC, PUBREL,
// PUBCOMP, SUBACK, UNSUBACK or PINGRESP.
type ack struct {
	kind         mqtt.Type
	reason       mqtt.ReasonCode
	id           uint16
	reasonString string            // reason string; empty: none
	reasons      []mqtt.ReasonCode // for SUBACK and UNSUBACK
	opens        bool              // for SUBACK: retained messages may follow it
	// for UNSUBACK: filters whose retained messages are not sent after it
	ends []string
}

// commit is one store transaction, together with the acknowledgements that may be sent only when
// the transaction is durable.
type commit struct {
	env           *environment
	tx            store.Tx
	term          *ownership.Term // in which tx must take effect; nil: in any
	c             *conn           // gets the acks; nil: there are no acks
	acks          []ack
	owedPubacks   int              // number of PUBACKs in acks
	owedBytes     int              // size of the PUBLISH packets that acks are for
	mailboxes     bool             // some of these sessions have a mailbox
	changesLedger bool             // the ledger may count some of their messages
	forLogs       int              // This many of the commands append to a Log, or trim one.
	grants        []grant          // the room that messages of a burst have got
	then          func(error)      // called with err at the end; may be nil
	arrival       func(error)      // the same for Broker.Deliver
	paced         bool             // then waits until other brokers have room: see Unit.Backlog
	isLazy        bool             // See Unit.Lazy.
	applied       bool             // the store has called tx.Applied
	queued        []*subscriber    // the session of each Enqueue in tx, in the same order
	retained      []retaining      // the retained messages that tx sets or clears
	staged        []stagedRetained // the retained messages that tx puts into queues
	// the acks may be sent after those of earlier commits; the lock of c guards this
	done bool
	// ends what orderly.Retaining has begun; nil: nothing
	retaining func()
	// messages that somebody follows
	journeys []journey
	// when the packets came that acks are for, and when the store got tx; zero: nobody measures
	received, committedAt time.Time

	charges []uncommitted // that end when the store has finished

	err error
	// counts down the events that release must wait for: Done, the return of Commit, and what
	// sendParcels adds. The last one calls release
	events atomic.Int32
	failed atomic.Pointer[error] // why a Parcel could not be delivered
}

// afterCommit has what a commit needs of the broker's parts when the store has finished.
type afterCommit struct {
	// putRetained puts a retained message that the store has applied into memory.
	putRetained func(*store.Message)
	// reconcileRetained stores again what concurrent publishers have left different in memory.
	reconcileRetained func([]retaining)
	// trim has the queue of a session cut back to its bound.
	trim func(*subscriber)
	// noteGrowth says that a message was queued or retained.
	noteGrowth func()
	// passOn gives a delivery for an ended session to another member of its shared subscription.
	passOn func(store.Delivery)
}

var commits sync.Pool

func (e *environment) newCommit() *commit {
	cm, _ := commits.Get().(*commit)
	if cm == nil {
		cm = new(commit)
		cm.tx.Done = cm.durable
	}
	cm.env = e
	// The two events are the store's call of Done, and the return of Commit.
	cm.events.Store(2)
	return cm
}

// commitNow commits the transaction of the batch. If the transaction is durable when Commit
// returns, commitNow also sends the acknowledgements. Otherwise the store calls durable later,
// which sends them. c is as for finish.
func (bt *batch) commitNow(c *conn) {
	// In a cluster, acknowledgements also wait until other brokers have the batch's Parcels and
	// know its subscriptions. That needs a commit, even one without commands.
	routes := len(bt.parcels) > 0 || bt.announces
	if routes {
		bt.stage()
		bt.env.mode.sendParcels(bt, c)
	}
	cm := bt.commit
	if cm == nil {
		if len(bt.acks) > 0 {
			bt.acknowledgeAtOnce(c)
			if bt.timesAcks() {
				bt.env.counters.observe(AckLatency, bt.now)
			}
		}
		if len(bt.journeys) > 0 {
			bt.journeys = endJourneys(bt.journeys, nil)
		}
		return
	}
	bt.commit = nil
	if c != nil && c.extra != nil {
		// The transaction must fail if this broker has lost the session's shard since CONNECT.
		cm.term = c.extra.term
	}
	if len(bt.journeys) > 0 {
		bt.moveJourneys(cm)
	}
	// If no client caused the transaction (c is nil), no client would repeat it after a crash.
	cm.tx.Wait = len(bt.acks) > 0 || c == nil && !cm.isLazy && !cm.onlyNotes(store.SetSent)
	// What only changes logs may be synced later, which spares flash disks. What only notes sent
	// and settled deliveries may wait until the store has other work.
	cm.tx.Patient = cm.forLogs == len(cm.tx.Commands)
	cm.tx.Urgent = len(cm.retained) > 0 && c != nil && c.isRemoteLink()
	cm.tx.Deferrable = !cm.tx.Wait && !routes && cm.onlySettles()
	if c != nil && c.Meter != nil {
		c.charges().chargeCommit(cm, bt.grown)
		bt.useMemory(c)
	}
	if len(bt.acks) > 0 {
		cm.c, cm.owedPubacks, cm.owedBytes = c, bt.owedPubacks, bt.owedBytes
		cm.acks = append(cm.acks, bt.acks...)
		if bt.timesAcks() {
			cm.received = bt.now
		}
		bt.clearAcks()
		c.Lock()
		c.addPending(cm)
		c.Unlock()
	}
	// A store holds back what nobody waits for, which is no latency.
	holds := cm.tx.Deferrable || !cm.tx.Wait && bt.env.mode.inCluster()
	// A Follower waits for the end of these messages, so the store must not hold them back.
	if holds && len(cm.journeys) > 0 {
		cm.tx.Wait = true
	}
	if bt.timed && !holds {
		cm.committedAt = time.Now()
	}
	// A commit that exists only for the cluster or for a callback has nothing to store.
	if len(cm.tx.Commands) == 0 && (routes || cm.arrival != nil) {
		cm.committedAt = time.Time{}
		cm.durable(nil)
	} else {
		cm.term.Commit(cm.env.store, &cm.tx)
	}
	if cm.events.Add(-1) == 0 {
		cm.release(bt)
	}
}

// onlyNotes reports whether all commands of a commit are among ops, and no callback or other broker
// waits for its end.
func (cm *commit) onlyNotes(ops ...store.Op) bool {
	for i := range cm.tx.Commands {
		if !slices.Contains(ops, cm.tx.Commands[i].Op) {
			return false
		}
	}
	return cm.then == nil && cm.arrival == nil
}

// maxDeferrable is how many commands a transaction may have that the store defers.
const maxDeferrable = 16

// onlySettles reports whether a commit does no more than note that a few deliveries were sent or
// settled, and nobody waits for its end.
func (cm *commit) onlySettles() bool {
	if n := len(cm.tx.Commands); n == 0 || n > maxDeferrable {
		return false
	}
	return cm.onlyNotes(store.SetSent, store.Settle) && len(cm.journeys) == 0
}

// acknowledgeAtOnce sends acknowledgements that do not depend on a transaction. They still wait for
// the acknowledgements of earlier packets [MQTT-4.6.0-2].
func (bt *batch) acknowledgeAtOnce(c *conn) {
	c.Lock()
	defer c.Unlock()
	if c.pending() > 0 {
		cm := bt.env.newCommit()
		cm.c, cm.owedPubacks, cm.done = c, bt.owedPubacks, true
		cm.acks = append(cm.acks, bt.acks...)
		c.addPending(cm)
	} else if c.phase < session.Closing {
		c.acknowledge(bt, bt.acks)
	}
	bt.clearAcks()
}

// addPending adds a commit to the end of those whose acknowledgements are not sent yet. The caller
// holds the lock of c.
func (c *conn) addPending(cm *commit) {
	w := c.withWaits()
	w.pending = append(w.pending, cm)
	w.pendingBytes += cm.owedBytes
	c.owedPubacks.Add(int32(cm.owedPubacks))
}

func (bt *batch) clearAcks() {
	clear(bt.acks)
	bt.acks, bt.owedPubacks, bt.owedBytes = bt.acks[:0], 0, 0
}

// durable is the Done of the transaction: the store calls it when the transaction is durable, or
// with the error that prevents that.
func (cm *commit) durable(err error) {
	cm.err = err
	if !cm.committedAt.IsZero() {
		cm.env.counters.observe(CommitLatency, cm.committedAt)
	}
	if err == nil && cm.c != nil {
		// In a cluster, the acknowledgements also wait for the Parcels in the outbox to arrive.
		cm.env.mode.committed(cm)
	} else if err == nil && cm.paced { // The outbox has the messages, so a timeout is no failure.
		cm.env.mode.awaitOutbox(cm, &cm.events, func(error) { cm.countDown() })
	}
	cm.countDown()
}

// countDown notes one of the events that release must wait for.
func (cm *commit) countDown() {
	if cm.events.Add(-1) == 0 {
		// Commit has returned already, so this is not the goroutine of the batch
		bt := cm.env.newBatch()
		defer bt.finish(nil)
		cm.release(bt)
	}
}

// release is called once, when the store has called Done and Commit has returned. It sends the
// acknowledgements of the commit, unless those of an earlier commit must go first. If the commit
// has failed, it closes the connection instead. After DISCONNECT it sends no acknowledgement.
// [MQTT-4.6.0-3, MQTT-4.8.0-2]
func (cm *commit) release(bt *batch) {
	cm.endRetaining()
	if len(cm.charges) > 0 {
		cm.refund()
	}
	if err := cm.failed.Load(); err != nil && cm.err == nil {
		cm.err = *err
	}
	if cm.err != nil {
		cm.err = moved(cm.err)
	}
	cm.journeys = endJourneys(cm.journeys, cm.err)
	if cm.changesLedger {
		cm.updateLedger()
	}
	// Retained messages have reached the queues of new subscriptions, so the searches for them go
	// on. That takes the locks of connections, so it is deferred until c is unlocked.
	if cm.err == nil && len(cm.staged) > 0 {
		staged := cm.staged
		cm.staged = nil
		noteCommitted(staged, &cm.tx)
		defer pumpStaged(bt, staged)
	}
	cm.reportDrops(bt)
	for _, g := range cm.grants {
		g.end()
	}
	for _, sub := range cm.queued {
		if sub.unchecked.Add(-1) == -1 {
			cm.env.afterCommit.trim(sub)
		}
	}
	if len(cm.queued) > 0 || len(cm.retained) > 0 {
		cm.env.afterCommit.noteGrowth()
	}
	if cm.err == nil && len(cm.retained) > 0 {
		cm.env.afterCommit.reconcileRetained(cm.retained)
	}
	if cm.arrival != nil {
		cm.arrived()
	}
	if cm.then != nil {
		cm.then(cm.err)
	}
	c := cm.c
	if c == nil {
		cm.free()
		return
	}
	if cm.err != nil { // from now on the connection must get no acknowledgement
		c.Close(reason(cm.err, mqtt.UnspecifiedError))
		return
	}
	c.Lock()
	defer c.Unlock()
	cm.done = true
	w := c.withWaits()
	n := 0
	for ; n < len(w.pending) && w.pending[n].done; n++ {
		first := w.pending[n]
		c.owedPubacks.Add(-int32(first.owedPubacks))
		w.pendingBytes -= first.owedBytes
		if c.phase < session.Closing {
			c.acknowledge(bt, first.acks)
		}
		if !first.received.IsZero() {
			first.env.counters.observe(AckLatency, first.received)
		}
		first.free()
	}
	if n > 0 {
		w.pending = append(w.pending[:0], w.pending[n:]...)
		c.Unpause()
	}
}

// reportDrops counts and reports the messages that the store has dropped. It also passes on
// messages of shared subscriptions whose session had ended before the commit: another member gets
// them.
//
// A panic of an event must not prevent the acknowledgements, and must not end the goroutine of the
// store.
func (cm *commit) reportDrops(bt *batch) {
	defer func() {
		if v := recover(); v != nil {
			client := &Client{Partial: true}
			if cm.c != nil {
				client = cm.c.client
			}
			cm.env.reportPanic(client, v, nil)
		}
	}()
	queued := cm.queued
	for i := range cm.tx.Commands {
		cmd := &cm.tx.Commands[i]
		if cmd.Op != store.Enqueue {
			continue
		}
		sub := queued[0]
		queued = queued[1:]
		switch {
		case cmd.Dropped:
			m := cmd.Delivery.Message
			sub.overflowed(cm.env.options.Load())
			cm.env.drop(sub, DropQueueFull, m.Topic, m.ClientID)
		case cmd.Void && isShared(&cmd.Delivery) && !cm.repeats(cmd):
			// The session had ended. A command that is void only as a retry was delivered before.
			cm.env.afterCommit.passOn(cmd.Delivery)
		case cm.mailboxes && (cm.err == nil || cmd.Ordinal != 0): // another shard may have failed
			if box := sub.mailbox.Load(); box != nil {
				box.arrived(cmd.Ordinal, cmd.Delivery.Message)
			}
		}
		if cm.mailboxes && cmd.Delivery.Message.Retain {
			bt.noteCommittedChange(sub, cmd, cm.err)
		}
	}
}

// maxPooledCommands bounds the memory that a commit keeps for reuse. Otherwise each commit of the
// pool would sooner or later have that of the largest transaction.
const maxPooledCommands = 1024

// free makes the commit ready for reuse.
func (cm *commit) free() {
	cm.tx.Reset()
	if cap(cm.tx.Commands) > maxPooledCommands {
		cm.tx.Commands = nil
	}
	clear(cm.acks)
	cm.acks = cm.acks[:0]
	clear(cm.queued)
	cm.queued = cm.queued[:0]
	clear(cm.retained)
	cm.retained = cm.retained[:0]
	cm.staged, cm.arrival, cm.changesLedger = nil, nil, false
	cm.env, cm.c, cm.owedPubacks, cm.done, cm.err = nil, nil, 0, false, nil
	cm.mailboxes, cm.then, cm.received, cm.committedAt = false, nil, time.Time{}, time.Time{}
	cm.term, cm.forLogs, cm.paced, cm.isLazy, cm.grants = nil, 0, false, false, nil
	cm.owedBytes = 0
	cm.failed.Store(nil)
	commits.Put(cm)
}

// dropPending forgets the commits whose acknowledgements are not sent yet, because the connection
// is being closed. The caller holds the lock of c.
func (c *conn) dropPending() {
	if w := c.waits; w != nil {
		w.pending, w.pendingBytes = nil, 0
	}
}

// acknowledge adds acknowledgements to the output of c. The caller holds the lock of c.
// [MQTT-4.6.0-4]
func (c *conn) acknowledge(bt *batch, acks []ack) {
	for i := range acks {
		a := &acks[i]
		switch a.kind {
		case mqtt.SUBACK:
			p := mqtt.Suback{PacketID: a.id, Reasons: a.reasons}
			c.explain(&p.Properties, a)
			bt.packet(c, &p)
			if a.opens {
				// Retained and stored messages have waited for this SUBACK.
				c.backlog().SubackSent()
			}
			c.pump(bt)
		case mqtt.UNSUBACK:
			p := mqtt.Unsuback{PacketID: a.id, Reasons: a.reasons}
			c.explain(&p.Properties, a)
			bt.packet(c, &p)
			c.backlog().End(a.ends...)
		case mqtt.PINGRESP:
			bt.packet(c, &mqtt.Pingresp{})
		default:
			bt.ack.Kind, bt.ack.PacketID, bt.ack.Reason = a.kind, a.id, a.reason
			bt.ack.Properties.Reset()
			c.explain(&bt.ack.Properties, a)
			bt.packet(c, &bt.ack)
		}
	}
}
