package routing

import "context"

// calls are the requests of this broker that others have not answered yet.
type calls struct {
	last uint64
	open map[uint64]call
}

type call struct {
	to     uint64
	answer chan []byte // an empty one: the call has failed
}

// Calls implements an optional method of broker.Cluster.
func (n *Node) Calls() bool {
	n.mu.RLock()
	defer n.mu.RUnlock()
	return n.level >= partitionLevel
}

// Call implements an optional method of broker.Cluster.
func (n *Node) Call(ctx context.Context, node uint64, request []byte) (answer []byte) {
	c, number := call{node, make(chan []byte, 1)}, uint64(0)
	n.do(func() {
		if n.links[node] == nil {
			c.answer <- nil
			return
		}
		if n.calls.last++; n.calls.open == nil {
			n.calls.open = make(map[uint64]call)
		}
		number = n.calls.last
		n.calls.open[number] = c
		n.o.Mesh.Send(node, append(numberFrame(frameCall, number), request...))
	})
	select {
	case answer = <-c.answer:
	case <-ctx.Done():
		n.do(func() { delete(n.calls.open, number) })
	case <-n.stop:
	}
	return answer
}

// serve answers a call. The broker that calls limits how many there are at once.
func (n *Node) serve(from, number uint64, request []byte) {
	n.b.ServeCall(request, func(answer []byte) {
		frame := append(numberFrame(frameReturn, number), answer...)
		n.do(func() {
			if n.links[from] != nil {
				n.o.Mesh.Send(from, frame)
			}
		})
	})
}

func (all *calls) end(number uint64, answer []byte) {
	if c, ok := all.open[number]; ok {
		delete(all.open, number)
		c.answer <- answer
	}
}

// fail ends the calls to a node whose link has ended.
func (all *calls) fail(node uint64) {
	for number, c := range all.open {
		if c.to == node {
			all.end(number, nil)
		}
	}
}
