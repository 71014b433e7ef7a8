package main

import (
	"bufio"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/testkit/faultynet"
)

// network is between the machines of a cluster. All others reach a machine at the same address.
// There a gate finds out who connects, so that each direction between two machines can have faults
// of its own. With a wiring there are no gates, and the only fault of a way is a cut.
type network struct {
	// place returns the place of the machine that has said hello; -1: it is not known yet
	place func(hello []byte) int
	ways  [places][places]faultynet.Way // from one place to another
	gates []net.Listener

	wiring *wiring     // may be nil
	failed func(error) // is told if the wiring cannot be changed

	mu     sync.Mutex
	dark   [places]bool // without power
	healed time.Time    // when a cut was mended last
}

// seed gives each way its own sequence of breaks, which depends only on the seed of the run.
func (n *network) seed(seed uint64) {
	seeds := rand.NewPCG(seed, 5000)
	for from := range n.ways {
		for to := range n.ways[from] {
			n.ways[from][to].Seed(seeds.Uint64())
		}
	}
}

// gate opens the gate to the machine at a place, and returns its address.
func (n *network) gate(place int, to string) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	n.gates = append(n.gates, l)
	go func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			go n.pass(near, place, to)
		}
	}()
	return l.Addr().String(), nil
}

// pass carries a connection to the machine at a place.
func (n *network) pass(near net.Conn, place int, to string) {
	defer near.Close()
	// after this line the other machine waits for an answer
	hello, err := bufio.NewReader(near).ReadBytes('\n')
	if err != nil {
		return
	}
	there, back := new(faultynet.Way), new(faultynet.Way)
	if from := n.place(hello); from >= 0 {
		there, back = &n.ways[from][place], &n.ways[place][from]
	}
	if there.Weather().Held || back.Weather().Held {
		_, _ = io.Copy(io.Discard, near) // nobody answers until the other machine gives up
		return
	}
	far, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer far.Close()
	if _, err := far.Write(hello); err != nil {
		return
	}
	var both sync.WaitGroup
	both.Go(func() { back.Carry(near, far) })
	there.Carry(far, near)
	both.Wait()
}

// cut holds all that goes from one place to another.
func (n *network) cut(from, to int) {
	n.ways[from][to].Set(faultynet.Weather{Held: true})
	n.rewire()
}

// darken makes a place send nothing, also not to clients. It needs a wiring.
func (n *network) darken(place int) {
	n.mu.Lock()
	n.dark[place] = true
	n.mu.Unlock()
	n.isolate(place)
}

// rewire gives the faults to the wiring, if there is one.
func (n *network) rewire() {
	if n.wiring == nil {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	cut := func(from, to int) bool { return n.ways[from][to].Weather().Held }
	if err := n.wiring.drop(cut, &n.dark); err != nil {
		n.failed(err)
	}
}

// isolate cuts all ways to and from a place.
func (n *network) isolate(place int) {
	for other := range places {
		if other != place {
			n.ways[place][other].Set(faultynet.Weather{Held: true})
			n.ways[other][place].Set(faultynet.Weather{Held: true})
		}
	}
	n.rewire()
}

// all gives all ways the same weather.
func (n *network) all(weather faultynet.Weather) {
	for from := range n.ways {
		for to := range n.ways[from] {
			n.ways[from][to].Set(weather)
		}
	}
}

// heal ends all faults.
func (n *network) heal() {
	n.mu.Lock()
	if n.isCut() {
		n.healed = time.Now()
	}
	clear(n.dark[:])
	n.mu.Unlock()
	n.all(faultynet.Weather{})
	n.rewire()
}

func (n *network) isCut() bool {
	for from := range n.ways {
		for to := range n.ways[from] {
			if n.ways[from][to].Weather().Held {
				return true
			}
		}
	}
	return false
}

// apart reports whether a machine may not reach the others, or have reached them lately.
func (n *network) apart() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.isCut() || time.Since(n.healed) < patience
}

func (n *network) close() {
	n.heal()
	for _, l := range n.gates {
		_ = l.Close()
	}
	for place := 0; n.wiring != nil && place < places; place++ {
		if err := n.wiring.unplug(place); err != nil {
			n.failed(err)
		}
	}
}
