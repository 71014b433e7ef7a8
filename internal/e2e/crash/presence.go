package main

import (
	"fmt"
	"maps"
	"sync"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// presence checks the states that the cluster publishes about its clients. Devices connect before
// each trouble. Those that it disconnects stay away, and half of the others leave after it. Then
// the watchers and each machine must know which are connected.
//
// Without -operations it is nil, and its methods do nothing.
type presence struct {
	w        *world
	devices  [8]*link // nil: the device is not connected
	watchers []*watcher
	excused  bool // the watchers may be wrong after this trouble
}

// persistentDevices is how many of the devices have persistent sessions.
const persistentDevices = 2

func deviceID(i int) string { return fmt.Sprint("device", i) }

func stateTopic(device int) string {
	return "$SYS/broker/connection/client/" + deviceID(device) + "/state"
}

func newPresence(w *world) *presence {
	p := &presence{w: w}
	for i := range uint64(6) {
		v := &watcher{
			id: fmt.Sprint("watcher", i), topics: p.topics(), states: make(map[string]string),
		}
		p.watchers = append(p.watchers, v)
		w.enter(v, 400+i)
	}
	return p
}

func (p *presence) topics() (all []string) {
	for i := range p.devices {
		all = append(all, stateTopic(i))
	}
	return all
}

// excuseWatchers says that all machines were down. docs/messaging.md allows a wrong state then.
func (p *presence) excuseWatchers() {
	if p != nil {
		p.excused = true
	}
}

// connectDevices connects those that are away, and waits until all know that.
func (p *presence) connectDevices() error {
	if p == nil {
		return nil
	}
	p.excused = false
	return retry(func() (err error) {
		for i := range p.devices {
			if p.devices[i] != nil {
				continue
			}
			p.devices[i], err = dial(p.w, deviceID(i), mqtt.V5, i >= persistentDevices)
			if err != nil {
				return err
			}
		}
		return p.check()
	})
}

// disconnectDevices closes every other connection, and waits until all know which are left.
func (p *presence) disconnectDevices() error {
	for i := 0; i < len(p.devices); i += 2 {
		if p.devices[i] != nil {
			p.devices[i].close()
			p.devices[i] = nil
		}
	}
	return testenv.Poll(3*patience/2, p.check) // the state of a session that has moved stays 10 s
}

// check returns an error if a watcher or a machine has a wrong state.
func (p *presence) check() error {
	for i, l := range p.devices {
		if l != nil && !l.answersPing() {
			p.devices[i] = nil
		}
	}
	for _, v := range p.watchers {
		if err := p.compare(v.id, v.snapshot()); err != nil && !p.excused {
			return err
		}
	}
	for _, address := range p.w.machines() {
		states, err := readRetained(p.w, address, p.topics()...)
		if err != nil {
			return err
		}
		if err := p.compare("the machine at "+address, states); err != nil {
			return err
		}
	}
	p.w.r.count(&p.w.r.checks)
	return nil
}

// compare checks the states that somebody has, by topic. A device without a state is not connected.
func (p *presence) compare(who string, states map[string]string) error {
	for i, l := range p.devices {
		state, connected := states[stateTopic(i)], l != nil
		if connected != (state == "1") {
			return fmt.Errorf("%s has the state %q for %s, which is %s: connected is %v",
				who, state, deviceID(i), stale, connected)
		}
	}
	return nil
}

// watcher has a persistent session. It subscribes once, and keeps the last state of each device.
type watcher struct {
	id         string
	topics     []string
	subscribed bool

	mu     sync.Mutex
	states map[string]string // by topic
}

func (v *watcher) play(w *world) error {
	if w.isDraining() {
		return errDone
	}
	l, err := dial(w, v.id, mqtt.V5, false)
	if err != nil {
		return err
	}
	defer l.close()
	if !v.subscribed {
		l.send(subscription(1, v.topics))
	} else if !l.present {
		w.r.fault("%s: its session is %s", v.id, lost)
	}
	for {
		p, err := l.read()
		if err != nil {
			return err
		}
		l.answer(p)
		switch p := p.(type) {
		case *mqtt.Suback:
			v.subscribed = true
		case *mqtt.Publish:
			v.mu.Lock()
			v.states[string(p.Topic)] = string(p.Payload)
			v.mu.Unlock()
		}
	}
}

func (v *watcher) snapshot() map[string]string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return maps.Clone(v.states)
}
