// Package bridge connects the broker to other brokers, as the connection lines of a configuration
// ask. Each bridge has a [broker.Link]: the messages that wait for the other broker are in the
// store of this one, and are not lost if either broker, or the network, fails.
//
// A bridge has one goroutine. It connects, runs the connection until its end, and waits before it
// connects again. In a cluster, each machine has all bridges, and each bridge runs on one machine:
// see broker.RunOnOne.
package bridge

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/bridge/deadletter"
	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/internal/retired"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// bridge is one connection line of the configuration, while the broker runs.
type bridge struct {
	log     *slog.Logger
	broker  *broker.Broker
	cfg     *settings
	topics  topics
	cluster Cluster // nil: the broker is alone
	retired *retired.Keeper
	gate    *Gate
	loops   *Loops

	stop context.CancelFunc
	done sync.WaitGroup

	// link is nil if the bridge does not run here.
	link atomic.Pointer[broker.Link]
	// letters is nil unless the bridge runs here, and its session is stored.
	letters atomic.Pointer[deadletter.Letters]

	// outdated is set while a reload has other settings for the bridge, which wait for the end of
	// its connection.
	outdated atomic.Bool

	// Only the goroutine of the bridge uses these.
	former  topics // removed lines: see recallTopics
	address int    // index of the address to connect to
	// the other broker has accepted the last connection; set before broker.Link.Run returns
	accepted bool
	// needs311 has the addresses that have accepted MQTT 3.1.1 right after they had refused 5.0.
	needs311 map[config.BridgeAddress]bool

	status  status
	backlog backlogWatch
	search  search // for the machine that runs the bridge
}

// start starts the bridge. If the broker is alone, messages wait for the bridge from the time that
// start returns. In a cluster, this is so as soon as one machine runs it.
func (b *bridge) start() error {
	unshare := func() {}
	if b.cluster != nil {
		unshare = b.cluster.ShareFull(b.mailbox(), b.refuses)
		b.status.enter(Elsewhere, nil)
	} else {
		b.status.enter(Waiting, nil)
		// On a full disk, host opens the mailbox later.
		if err := b.open(context.Background()); err != nil && b.broker.Stalled() == nil {
			return err
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	b.stop = stop
	b.done.Go(func() {
		defer unshare()
		b.broker.RunOnOne(ctx, b.cfg.LocalClientID, func(here context.Context) {
			b.host(here)
			if ctx.Err() == nil {
				b.leave()
			}
		})
	})
	return nil
}

// fate is what becomes of the queue of a bridge that ends.
type fate int

const (
	queueStays fate = iota
	queueRetires
	queueIsOrphaned // It goes on taking messages, until retireOrphans finds that no node needs it.
	queueGoes
)

// end stops the bridge, and waits until it has ended. The fate applies if the bridge runs here.
func (b *bridge) end(f fate) error {
	b.stop()
	b.done.Wait()
	l := b.link.Load()
	if l == nil {
		return nil
	}
	b.notify(false, "the bridge has stopped")
	l.Close(false)
	if f == queueStays {
		return nil
	}
	b.hide(b.cfg.NotificationTopic)
	b.hide(b.cfg.NotificationTopic + "/reason")
	if f == queueIsOrphaned {
		return nil
	}
	if f == queueRetires && b.retired.Retire(b.cfg.LocalClientID, ownerOf(b.cfg.Name), false) {
		return nil
	}
	part.RemoveMailbox(b.log, b.broker, b.cfg.LocalClientID, "Bridge "+b.cfg.Name)
	return b.remember(false)
}

// host runs the bridge on this machine, until ctx ends.
func (b *bridge) host(ctx context.Context) {
	for b.link.Load() == nil {
		if err := b.open(ctx); err != nil {
			if ctx.Err() != nil {
				return
			}
			b.failed(err)
			clock.Sleep(ctx, openRetry)
		}
	}
	b.status.enter(Waiting, nil)
	b.notify(false, "it has not connected yet")
	b.run(ctx)
	<-ctx.Done()
}

// openRetry is the time after which a bridge tries again to open its mailbox.
const openRetry = time.Second

// leave ends what this machine has of the bridge, because another one runs it now.
func (b *bridge) leave() {
	b.letters.Store(nil)
	if l := b.link.Swap(nil); l != nil {
		l.Close(false)
	}
	b.status.enter(Elsewhere, nil)
	b.status.forgetOutage()
	b.hide(b.cfg.NotificationTopic)
	b.hide(b.cfg.NotificationTopic + "/reason")
}

// refuses reports whether the bridge runs here, and refuses messages because its queue is full.
func (b *bridge) refuses() bool {
	l := b.link.Load()
	return l != nil && b.cfg.RefuseWhenFull && l.Full()
}

// mailbox describes the mailbox of the bridge.
func (b *bridge) mailbox() broker.MailboxOptions {
	o := broker.MailboxOptions{
		ID: b.cfg.LocalClientID, Stored: !b.cfg.LocalCleanSession, Refuse: b.cfg.RefuseWhenFull,
		StoreQoS0: b.cfg.StoreQoS0,
	}
	o.MaxMessages, o.Floor = b.cfg.room.messages, b.cfg.room.floor
	o.RemoteFilters = make(map[string]string)
	for _, l := range b.cfg.Topics {
		if l.Out {
			o.RemoteFilters[l.Local+l.Pattern] += l.Remote + l.Pattern
			options := mqtt.SubscribeOptions(l.QoS).Bridged()
			o.Filters = append(o.Filters,
				store.Subscription{Filter: l.Local + l.Pattern, Options: byte(options)})
		}
	}
	o.TwoWay = b.topics.twoWay()
	o.Match = b.withoutOwnState(o.Filters)
	if b.cluster != nil {
		o.Filled = b.cluster.Filled
	}
	return o
}

// open opens the mailbox of the bridge.
func (b *bridge) open(ctx context.Context) error {
	o := b.mailbox()
	if err := b.retired.Revive(o); err != nil {
		return err
	}
	link, err := b.broker.OpenLink(ctx, o)
	if err != nil {
		return err
	}
	// This commit also waits for the last dead letters of an earlier Link.
	err = b.remember(true)
	if err == nil {
		err = b.openLetters(link)
	}
	if err != nil {
		link.Close(false)
		return err
	}
	b.link.Store(link)
	return nil
}

// run connects again and again, until ctx ends.
func (b *bridge) run(ctx context.Context) {
	b.gate.await(ctx)
	pause := newPause(b.cfg.Restart)
	for first := true; ctx.Err() == nil; first = false {
		if !b.due(ctx, first) {
			return
		}
		began := time.Now()
		err := b.attempt(ctx)
		connected := b.status.now() == Connected
		switch {
		case ctx.Err() != nil:
			return
		case errors.Is(err, errIdle):
			b.status.enter(Idle, nil)
			b.notify(false, err.Error())
			continue
		case errors.Is(err, errFirst):
			b.address = 0
			continue
		}
		b.failed(err)
		if b.cfg.Start == config.StartOnce {
			b.status.enter(Ended, nil)
			return
		}
		b.address = (b.address + 1) % len(b.cfg.Addresses)
		if !clock.Sleep(ctx, pause.next(connected, time.Since(began))) {
			return
		}
	}
}

// failed reports the end of a connection, or an attempt that did not succeed. The log gets a line
// only if the cause is another one than before.
func (b *bridge) failed(cause error) {
	if errors.Is(cause, io.EOF) {
		cause = errors.New("the remote broker closed the connection" +
			strings.TrimPrefix(cause.Error(), io.EOF.Error()))
	}
	if b.status.fail(cause) {
		b.log.Warn("Bridge " + b.cfg.Name + " is not connected: " + cause.Error() + ".")
	}
	b.notify(false, cause.Error())
}

// due waits until the bridge must connect. It returns false if ctx ends before.
func (b *bridge) due(ctx context.Context, first bool) bool {
	if b.cfg.Start != config.StartLazy {
		return true
	}
	if first {
		b.status.enter(Idle, nil)
	}
	for b.waiting() < max(b.cfg.Threshold, 1) {
		if !clock.Sleep(ctx, lazyCheck) {
			return false
		}
	}
	return true
}

// waiting returns how many messages wait for the other broker.
func (b *bridge) waiting() int { return b.link.Load().Waiting() }

// lazyCheck is how often a lazy bridge looks whether enough messages wait, or none.
const lazyCheck = time.Second

// pause chooses how long a bridge waits before it connects again: a random time, whose limit
// doubles with each attempt that fails.
type pause struct {
	config.BridgeRestart
	failures int // So many attempts have ended since the last stable connection.
}

func newPause(r config.BridgeRestart) *pause { return &pause{BridgeRestart: r} }

// next returns the next delay. lasted is how long the last connection, or attempt, has lasted.
func (p *pause) next(connected bool, lasted time.Duration) time.Duration {
	if p.Base >= p.Cap {
		return p.Base
	}
	if connected && lasted >= p.Stable {
		p.failures = 0
	}
	d := p.Base/2 + rand.N(backoff.Delay(p.Base, p.Cap, p.failures))
	p.failures++
	return min(d, p.Cap)
}

// errIdle ends the connection of a lazy bridge that has nothing to send.
var errIdle = errors.New("nothing to send")

// watch ends the connection if the bridge is lazy and has nothing to send, or if the first address
// can be reached again.
func (b *bridge) watch(ctx context.Context, end context.CancelCauseFunc) {
	last, quiet := b.status.messages(), time.Now()
	tried := time.Now()
	for clock.Sleep(ctx, lazyCheck) {
		now := b.status.messages()
		if now != last || b.waiting() > 0 {
			last, quiet = now, time.Now()
		}
		if b.cfg.Start == config.StartLazy && time.Since(quiet) >= b.cfg.IdleTimeout {
			end(errIdle)
			return
		}
		if b.address > 0 && !b.cfg.RoundRobin && time.Since(tried) >= b.cfg.Restart.Cap {
			tried = time.Now()
			if b.answers(ctx, b.cfg.Addresses[0]) {
				end(errFirst)
				return
			}
		}
	}
}

// errFirst ends a connection to another address than the first one.
var errFirst = errors.New("the first address can be reached again")
