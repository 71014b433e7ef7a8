package main

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/mqtt"
)

// rival connects by way of all machines of a cluster at the same time, with one client id. Only one
// of the connections may have the session.
type rival struct {
	id  string
	had bool // the cluster has acknowledged the session
	qos byte // of the subscription, which changes each time
}

func (v *rival) play(w *world) error {
	if w.isDraining() {
		return errDone
	}
	machines := w.machines()
	links := make([]*link, len(machines))
	var running sync.WaitGroup
	for i, address := range machines {
		running.Go(func() { links[i], _ = v.connect(w, address) })
	}
	running.Wait()
	// Every connection was accepted before one of them goes on. So all but the last one have lost
	// the session already.
	var accepted int
	var owners atomic.Int32
	v.qos = 1 - v.qos
	for _, l := range links {
		if l == nil {
			continue
		}
		accepted++
		if v.had && !l.present {
			w.r.fault("%s: its session is %s", v.id, lost)
		}
		running.Go(func() {
			defer l.close()
			if v.subscribe(l) == nil {
				owners.Add(1)
			}
		})
	}
	running.Wait()
	if n := owners.Load(); n > 1 {
		w.r.fault("%s: %d connections have changed its session: it has %s", v.id, n, twoOwners)
	}
	if accepted > 0 {
		v.had = true
		w.r.count(&w.r.checks)
	}
	return nil
}

func (v *rival) connect(w *world, address string) (*link, error) {
	nc, err := w.dialTo(address)
	if err != nil {
		return nil, err
	}
	return connect(w, nc, v.id, mqtt.V5, false)
}

// subscribe changes the session. It returns an error if the connection does not have it.
func (v *rival) subscribe(l *link) error {
	l.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
		{Filter: fmt.Sprint("rivals/", v.id), Options: mqtt.SubscribeOptions(v.qos)},
	}})
	p, err := l.read()
	if err != nil {
		return err
	}
	if ack, ok := p.(*mqtt.Suback); ok && !ack.Reasons[0].Failed() {
		return nil
	}
	return errors.New("refused")
}
