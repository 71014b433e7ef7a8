package main

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// outages are more kinds of trouble, for -full.
var outages = []kind{
	{powerLoss, (*fleet).losePower},
	{"a machine is back without data", (*fleet).wipe},
	{twoLost, (*fleet).killTwo},
	{"a queue outgrows its floor", (*fleet).outgrowFloor},
}

// Kinds of trouble that not every fleet can have.
const (
	powerLoss   = "a machine loses its power"
	twoLost     = "two machines are lost"
	slowNetwork = "the network is slow"
	breaks      = "connections break"
	wrongClock  = "a clock is wrong"
)

// losePower ends a machine without a packet, to the other machines and to its clients.
func (f *fleet) losePower() error {
	victim := f.any()
	f.net.darken(victim.place)
	if err := victim.kill(); err != nil {
		return err
	}
	f.last(6 * time.Second)
	if err := f.plug(victim); err != nil {
		return err
	}
	f.net.heal()
	return f.boot(victim)
}

// wipe starts a machine again at its address, with an empty disk. Nobody removes its old id.
func (f *fleet) wipe() error {
	if err := f.whole(); err != nil {
		return err
	}
	victim := f.any()
	if err := errors.Join(victim.kill(), os.RemoveAll(victim.data())); err != nil {
		return err
	}
	f.last(3 * time.Second)
	return errors.Join(f.boot(victim), f.whole())
}

// killTwo kills two of five or six machines. The others must go on.
func (f *fleet) killTwo() error {
	if err := f.whole(); err != nil {
		return err
	}
	victims := f.members()[:2]
	if err := errors.Join(victims[0].kill(), victims[1].kill()); err != nil {
		return err
	}
	f.last(4 * time.Second)
	if !f.w.serves() {
		return errors.New("the others do not go on")
	}
	return f.boot(victims...)
}

// flood is how many messages outgrowFloor publishes.
const flood = 1200

// outgrowFloor sends more to a session than the floor of its queue. Each message must come.
func (f *fleet) outgrowFloor() error {
	id := fmt.Sprint("flooded", f.random.Uint64())
	s := &inbox{id: id, filter: "flood/" + id}
	err := retry(func() error { return s.visit(f.w, func() bool { return true }) })
	if err != nil {
		return err
	}
	sent := 0
	if err := retry(func() error { return publishFlood(f.w, s.filter, &sent) }); err != nil {
		return err
	}
	missing := func() int { return flood - len(s.got) }
	err = retry(func() error { return s.visit(f.w, func() bool { return missing() == 0 }) })
	f.r.miss(missing(), "%s: %d messages are %s", id, missing(), lost)
	return err
}

// retry calls try until it succeeds, for a minute at most. Sessions may be moving.
func retry(try func() error) (err error) {
	await(func() bool {
		err = try()
		return err == nil
	})
	return err
}

// publishFlood goes on with the message that has the number sent.
func publishFlood(w *world, topic string, sent *int) error {
	l, err := dial(w, "flood", mqtt.V311, true)
	if err != nil {
		return err
	}
	defer l.close()
	for next := *sent; *sent < flood; *sent++ {
		for ; next < min(flood, *sent+window); next++ {
			l.send(&mqtt.Publish{
				QoS: 1, PacketID: uint16(next + 1), Topic: []byte(topic),
				Payload: fmt.Append(nil, next),
			})
		}
		if _, err := l.read(); err != nil {
			return err
		}
	}
	return nil
}
