package routing

import (
	"context"
	"encoding/binary"
	"time"
)

// calls has the requests of this broker that other nodes have not answered yet.
type calls struct {
	// Its methods locked and nested run a function under this part's lock. What afterUnlock gets
	// runs when all locks are released.
	guard
	lastNumber    uint64
	open          map[uint64]call      // These are of Call.
	clientQueries map[uint64]chan bool // These are of Waits.
}

type call struct {
	to     uint64
	answer chan []byte // An empty answer means that the call has failed.
}

func newCalls(v *view) *calls {
	return &calls{
		guard: guard{view: v}, open: make(map[uint64]call),
		clientQueries: make(map[uint64]chan bool),
	}
}

// Call sends a request of the broker to that of another node, and waits for the answer. It returns
// nil if there is no link or it ends, or if ctx or the Node ends first.
func (n *Node) Call(ctx context.Context, node uint64, request []byte) (answer []byte) {
	cs, c, number := n.calls, call{node, make(chan []byte, 1)}, uint64(0)
	cs.locked(func() {
		if !n.view.links[node] {
			c.answer <- nil
			return
		}
		number = cs.nextNumber()
		// calls.end puts the answer into c, or nil when the link ends.
		cs.open[number] = c
		n.view.send(node, append(numberFrame(frameCall, number), request...))
	})
	select {
	case answer = <-c.answer:
	case <-ctx.Done():
		cs.locked(func() { delete(cs.open, number) })
	case <-n.view.stop:
	}
	return answer
}

func (cs *calls) nextNumber() uint64 {
	cs.lastNumber++
	return cs.lastNumber
}

// serve answers a call. The broker that calls limits how many there are at once. The caller holds
// no lock.
func (cs *calls) serve(from, number uint64, request []byte) {
	v := cs.view
	v.broker.ServeCall(request, func(answer []byte) {
		frame := append(numberFrame(frameReturn, number), answer...)
		v.read(func() { v.send(from, frame) })
	})
}

func (cs *calls) end(number uint64, answer []byte) {
	if c, ok := cs.open[number]; ok {
		delete(cs.open, number)
		c.answer <- answer
	}
}

// linkDown fails the calls to a node.
func (cs *calls) linkDown(node uint64) {
	for number, c := range cs.open {
		if c.to == node {
			cs.end(number, nil)
		}
	}
}

// Waits asks the node that proxies a client whether the client is still connected to it. number
// identifies the connection there. It repeats the query until there is an answer, and returns false
// if the link or ctx ends first. To proxy a client is to have its socket, and to pass its bytes on
// to the node that has its session.
func (n *Node) Waits(ctx context.Context, node, number uint64) bool {
	cs, answer, query := n.calls, make(chan bool, 1), uint64(0)
	cs.locked(func() {
		query = cs.nextNumber()
		// learnClientStatus finds the channel by this number, which the reply repeats.
		cs.clientQueries[query] = answer
	})
	defer cs.locked(func() { delete(cs.clientQueries, query) })
	t := time.NewTicker(tickEvery)
	defer t.Stop()
	for {
		linked := false
		n.view.read(func() {
			linked = n.view.links[node]
			n.view.send(node, binary.AppendUvarint(numberFrame(frameClientQuery, query), number))
		})
		if !linked {
			return false
		}
		select {
		case connected := <-answer:
			return connected
		// A node that has just resumed from a pause ignores queries, so this one is repeated.
		case <-t.C:
		case <-ctx.Done():
			return false
		}
	}
}

// learnClientQuery answers whether a client that this node proxies is still connected.
func (cs *calls) learnClientQuery(from, query, number uint64) {
	v := cs.view
	if v.hasStaleOwners() {
		return // The client may have left while this node did not run. The sender retries.
	}
	v.send(from, appendBool(numberFrame(frameClientStatus, query), v.broker.Waits(number)))
}

func (cs *calls) learnClientStatus(query uint64, connected bool) {
	select {
	case cs.clientQueries[query] <- connected:
	default: // Nobody waits for the answer any more.
	}
}
