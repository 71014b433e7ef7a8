package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
)

// mailboxNode is a fullMailboxes whose notifications go straight to another one.
type mailboxNode struct {
	*fullMailboxes
	other   *mailboxNode
	refused atomic.Int64 // how many mailboxes the broker would refuse
}

func startMailboxNode(t *testing.T) *mailboxNode {
	n := new(mailboxNode)
	deliver := func(_ context.Context, _ uint64, r request) (net.Conn, error) {
		n.other.receiveFull(r.Full)
		return nil, net.ErrClosed
	}
	n.fullMailboxes = newFullMailboxes(listOf(2), deliver,
		func(all []broker.MailboxOptions) { n.refused.Store(int64(len(all))) },
		func(id string, _ []string) bool { return id == "open" })
	go n.notifyLoop(t.Context())
	return n
}

// pass lets the fake time of a synctest bubble pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func TestAMailboxIsRefusedElsewhereOnlyWhileItIsFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		owner, other := startMailboxNode(t), startMailboxNode(t)
		owner.other = other
		var isFull atomic.Bool
		mailbox := broker.MailboxOptions{ID: "m", Refuse: true}
		owner.ShareFull(mailbox, isFull.Load)
		other.ShareFull(mailbox, func() bool { return false })
		isFull.Store(true)
		owner.Filled()
		pass(3 * fullTimeout)
		if got := other.refused.Load(); got != 1 {
			t.Errorf("%d mailboxes are refused, want 1", got)
		}
		isFull.Store(false)
		pass(fullTimeout + fullRepeat)
		if other.refused.Load() != 0 || other.FullElsewhere("m") {
			t.Error("the report has not expired")
		}
	})
}

func TestAnUnopenedMailboxIsRefusedUntilItsContextEnds(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := startMailboxNode(t)
		ctx, cancel := context.WithCancel(t.Context())
		n.RefuseUntil(ctx, broker.MailboxOptions{ID: "open"})
		n.RefuseUntil(ctx, broker.MailboxOptions{ID: "unopened"})
		if got := n.refused.Load(); got != 1 || !n.AwaitsMailbox() {
			t.Errorf("%d mailboxes are refused, want 1", got)
		}
		cancel()
		synctest.Wait()
		if n.refused.Load() != 0 || n.AwaitsMailbox() {
			t.Error("the mailbox is still refused")
		}
	})
}
