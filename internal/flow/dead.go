package flow

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/store"
)

// letters are the dead letters of a flow: the messages on its topic below deadTopics. They wait
// until an operator sends them again, or removes them.
type letters struct {
	s     *executor
	flow  string
	id    string
	topic string
	stop  func()
	c     atomic.Pointer[broker.Consumer] // nil: another machine of the cluster has them

	lastWarning time.Time // Only the goroutine of Flows.host uses it.

	mu   sync.Mutex       // held while letters are taken
	read []store.Delivery // from c, and not settled yet
}

// How many dead letters a flow keeps. Then messages that fail stay in the queue of their action.
const (
	maxLetters     = part.MaxDeadLetters
	maxLetterBytes = 256 << 20
)

// failedHere logs an error, but at most once in a minute.
func (l *letters) failedHere(err error) {
	if time.Since(l.lastWarning) < time.Minute {
		return
	}
	l.lastWarning = time.Now()
	l.s.o.Log.Warn("Flow " + l.flow + " cannot keep dead letters: " + err.Error() + ".")
}

// leftHere has nothing to reset, because failedHere only logs.
func (*letters) leftHere() {}

func (l *letters) start() {
	filled, unshare := l.s.mailboxes.shareFull(broker.MailboxOptions{ID: l.id}, l.fullHere)
	stop := l.s.mailboxes.host(broker.MailboxOptions{
		ID: l.id, Stored: true, MaxMessages: broker.None, MaxBytes: broker.None,
		Filters: subscriptions(l.topic),
		Match: func(m *store.Message, _ *broker.Memo) bool {
			if m.ClientID == "" {
				filled()
			}
			return m.ClientID == ""
		},
	}, false, nil, l, func(ctx context.Context, r *remains, _ string) error {
		l.c.Store(r.c)
		filled()
		<-ctx.Done()
		l.c.Store(nil)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.read = nil
		return nil
	})
	l.stop = func() {
		stop()
		unshare()
	}
}

var errLettersFull = errors.New("its dead letters are full, so messages that fail stay in the " +
	"queue and hold up others: retry or delete the letters")

func (l *letters) full() bool {
	return l.fullHere() || l.s.clustered && l.s.o.Cluster.FullElsewhere(l.id)
}

func (l *letters) fullHere() bool {
	n := waiting(&l.c)
	session, ok := l.s.o.Broker.Session(l.id, "")
	if n == 0 || !ok {
		return false
	}
	q, _ := session.Queue() // after an error of the store the broker ends
	if ownerOf(l.flow) != "" {
		return n >= tenantLetters || q.Bytes >= l.s.current.Load().bounds.letters()
	}
	return n >= maxLetters || q.Bytes >= maxLetterBytes
}

// ErrElsewhere is the error about dead letters that this machine does not have.
var ErrElsewhere = errors.New("no node has the dead letters of this flow at the moment")

// take removes the letters that are there now, and returns their number. What retry returns for a
// letter is published in the same transaction. retry may be nil.
func (l *letters) take(
	ctx context.Context, retry func(*store.Message) []*store.Message,
) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c := l.c.Load()
	if c == nil {
		return 0, ErrElsewhere
	}
	waiting := c.Waiting()
	next := func(taken int) ([]store.Delivery, error) {
		// A Consumer returns each letter once. So a batch stays in l.read until it is removed, and
		// after a failure the next call begins with it.
		if taken > 0 {
			l.read = nil
		}
		if taken >= waiting {
			return nil, nil
		}
		err := l.readMore(ctx, c, min(readSize, waiting-taken))
		return l.read, err
	}
	return part.TakeDeadLetters(c, next, retry)
}

// readMore waits until l.read has some letters, and reads at most limit. The caller holds mu.
func (l *letters) readMore(ctx context.Context, c *broker.Consumer, limit int) error {
	for len(l.read) == 0 {
		l.read = c.Next(make([]store.Delivery, 0, limit))
		if len(l.read) > 0 {
			break
		}
		select {
		case <-c.Ready(): // The store has read more.
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// readLetter returns the letter in a message, unless a client has made it up.
func readLetter(m *store.Message) (l keptLetter, err error) {
	if m.ClientID != "" {
		return l, errors.New("a client has published it")
	}
	err = letterVersion.Unmarshal(m.Payload, &l)
	return l, err
}

// Letters returns the dead letters of a flow, up to limit, after the one with a number. last is the
// number of the last one.
func (s *Flows) Letters(flow string, after uint64, limit int) (all []Letter, last uint64, _ error) {
	f, err := s.find(flow)
	if err != nil {
		return nil, 0, err
	}
	session, ok := s.o.Broker.Session(f.dead.id, "")
	if !ok {
		return nil, 0, ErrElsewhere
	}
	found, err := session.Peek(after, make([]store.Delivery, 0, limit))
	for i := range found {
		if letter, err := readLetter(found[i].Message); err == nil {
			all = append(all, letter.Letter)
		} else if errors.Is(err, format.ErrNewer) {
			err = fmt.Errorf("dead letter %d of %s: %w", found[i].Ordinal, flow, err)
			return nil, 0, Mistake{err}
		}
		last = found[i].Ordinal
	}
	return all, last, err
}

var errLettersLackPayloads = errors.New("the dead letters have no payload, because the flow had " +
	"no user who may read it: delete them")

// Retry gives the messages of all dead letters of a flow to their actions again, and returns their
// number. A letter stays if its action is gone, if a newer version has written it, or if it lacks a
// payload that the flow would use.
func (s *Flows) Retry(ctx context.Context, flow string) (int, error) {
	f, err := s.find(flow)
	if err != nil {
		return 0, err
	}
	stay := 0
	var whyStay error
	n, err := f.dead.take(ctx, func(m *store.Message) []*store.Message {
		letter, err := readLetter(m)
		if err != nil && !errors.Is(err, format.ErrNewer) {
			return nil
		}
		to := m.Topic
		switch {
		case err != nil:
		case letter.LacksPayload && (f.Mode == nil || f.Mode.Silence == 0):
			stay, whyStay = stay+1, errLettersLackPayloads
		case f.hasAction(letter.Action):
			to = f.retryTopic(letter.Action)
		case f.stage == nil && letter.Action == flowfile.StageName:
			return []*store.Message{f.unprocessed(letter.message(f.mount))}
		default:
			stay++
			whyStay = fmt.Errorf("the flow no longer has the action %s of its dead letters: give "+
				"an action this name, or delete them", letter.Action)
		}
		return []*store.Message{{Topic: to, Payload: m.Payload, QoS: 1, Origin: store.OriginFlow}}
	})
	if err == nil && stay > 0 && stay == n {
		err = Mistake{whyStay}
	}
	return max(n-stay, 0), err
}

// hasAction reports whether the flow has an action or a stage with a name.
func (f *running) hasAction(name string) bool {
	return slices.ContainsFunc(f.runners, func(r *runner) bool { return r.a.Name == name })
}

// Purge removes all dead letters of a flow, and returns their number.
func (s *Flows) Purge(ctx context.Context, flow string) (int, error) {
	f, err := s.find(flow)
	if err != nil {
		return 0, err
	}
	return f.dead.take(ctx, nil)
}
