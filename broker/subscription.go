package broker

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/uniomq/unio/store"
)

// Subscribe calls handle with each message that a filter matches, beginning with the retained ones,
// until unsubscribe is called or the broker shuts down. The filter may be a shared one.
//
// handle is called from one goroutine, in order. It may block, publish and unsubscribe, and may
// keep the message but not change it. A call that has begun may outlast unsubscribe, but Shutdown
// waits for it. Messages wait in memory up to the limits for a client, and further ones are counted
// as dropped. For messages that must survive a restart, use [Broker.Consume].
func (b *Broker) Subscribe(
	filter string, handle func(*store.Message),
) (unsubscribe func(), err error) {
	const anyQoS = 2
	if !b.connections.begin() {
		return nil, ErrClosed
	}
	consumer, err := b.Consume(b.ctx, MailboxOptions{
		ID:      "$service/subscription/" + rand.Text(),
		Filters: []store.Subscription{{Filter: filter, Options: anyQoS}},
	})
	if err != nil {
		b.wg.Done()
		return nil, fmt.Errorf("subscribe: %w", err)
	}
	ctx, cancel := context.WithCancel(b.ctx)
	go func() {
		defer b.wg.Done()
		defer consumer.Close(true)
		call := func(m *store.Message) {
			defer b.containPanic(&Client{ID: consumer.mailbox.o.ID})
			handle(m)
		}
		if !strings.HasPrefix(filter, "$share/") {
			for m := range b.Retained().Match(filter, "") {
				if ctx.Err() != nil {
					return
				}
				call(m)
			}
		}
		consumer.forEach(ctx, call)
	}()
	return cancel, nil
}

// forEach calls handle with the messages of a Consumer that is not stored, until ctx ends.
func (c *Consumer) forEach(ctx context.Context, handle func(*store.Message)) {
	one := make([]store.Delivery, 0, 1)
	for ctx.Err() == nil {
		if next := c.Next(one); len(next) > 0 {
			handle(next[0].Message)
			continue
		}
		select {
		case <-c.Ready():
		case <-ctx.Done():
		}
	}
}
