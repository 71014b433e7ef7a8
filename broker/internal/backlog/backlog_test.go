package backlog

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/broker/internal/partition"
	"github.com/uniomq/unio/broker/internal/retained"
	"github.com/uniomq/unio/store"
)

// client is an Output with space for some messages.
type client struct {
	space    int
	isStored bool // Its messages are commands of a transaction.
	got      []string
	commands []store.Command
	staged   []Staged
	isLong   bool
}

func (c *client) Take(cursor *Cursor, e *retained.Entry) bool {
	if c.space == 0 {
		return false
	}
	c.space--
	c.got = append(c.got, e.Message.Topic)
	if c.isStored {
		c.commands = append(c.commands, store.Command{Delivery: cursor.Delivery(e.Message, 1)})
	}
	return true
}

func (c *client) Commands() int           { return len(c.commands) }
func (c *client) IsTransactionFull() bool { return false }
func (c *client) AwaitCommit(s Staged)    { c.staged = append(c.staged, s) }
func (c *client) ContinueOutsideLoop()    { c.isLong = true }
func (c *client) FetchPage(*Cursor)       {}

// subscribed returns a Backlog with a search for the retained topics a, b and c.
func subscribed() (*Backlog, *Work) {
	set := retained.NewSet(func(string, *retained.Entry, *retained.Entry) {})
	for _, name := range []string{"a", "b", "c"} {
		set.Put(&store.Message{Topic: name, Payload: []byte("1")})
	}
	b := New(partition.NewIndex(set), new(atomic.Int64))
	b.Add(Subscription{Filter: "#"})
	return b, &Work{Buffer: make([]*retained.Entry, 0, 8), Steps: 100}
}

func expect(t *testing.T, c *client, want ...string) {
	t.Helper()
	if !slices.Equal(c.got, want) {
		t.Errorf("got %v, want %v", c.got, want)
	}
}

func TestASearchGoesOnAtAnotherBrokerWithoutSupersededTopics(t *testing.T) {
	t.Parallel()
	b, w := subscribed()
	c := &client{space: 1}
	if b.Send(c, w) {
		t.Error("it is done after one message")
	}
	b.Supersede([]byte("c"))
	next, w := subscribed()
	next.Import(b.Export())
	c.space = 9
	if !next.Send(c, w) || next.pending.Load() != 0 {
		t.Error("it is not done")
	}
	expect(t, c, "a", "b")
}

func TestWhatAFullQueueDropsIsFoundAgain(t *testing.T) {
	t.Parallel()
	b, w := subscribed()
	c := &client{space: 9, isStored: true}
	b.Send(c, w)
	c.commands[2].Dropped = true
	b.Committed(c.staged[0], c.commands)
	if c.commands[2].Dropped || b.IsReady(0) {
		t.Error("the message counts as dropped, or the search does not wait for the client")
	}
	b.NoteTaken()
	b.Send(c, w)
	expect(t, c, "a", "b", "c", "c")
}

func TestASearchWithoutStepsLeavesTheLoop(t *testing.T) {
	t.Parallel()
	b, w := subscribed()
	c := &client{space: 9}
	w.Steps = 0
	b.Send(c, w)
	if !c.isLong || b.IsReady(0) {
		t.Error("it goes on in the loop")
	}
	b.Continue(w, func() { b.Send(c, w) })
	expect(t, c, "a", "b", "c")
}
