package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// publisher sends numbered messages, several at a time. After a crash it sends the messages again
// that were not acknowledged.
type publisher struct {
	name    string
	qos     byte
	version mqtt.Version
	clean   bool

	next     int // number of the next message
	id       uint16
	inFlight []outgoing
	had      bool          // the broker has acknowledged a session that it must keep
	waits    time.Time     // since when the publisher waits for an acknowledgement
	served   atomic.Int64  // how often it got one
	begun    atomic.Int64  // next, for other clients
	done     chan struct{} // closed at the end of the run, when all messages are acknowledged
	once     sync.Once
}

// outgoing is a message that is not acknowledged yet.
type outgoing struct {
	number   int
	id       uint16
	released bool // PUBREC has come, so PUBREL is next
}

const (
	window      = 10
	quota       = 150         // messages in one round, so that the broker's queues stay small
	pace        = time.Second // between two windows, if the queues have limits
	topicPrefix = "p/"
)

func (p *publisher) play(w *world) error {
	if p.waits.IsZero() {
		p.waits = time.Now()
	}
	l, err := dial(w, "pub"+p.name, p.version, p.clean)
	if err != nil {
		return err
	}
	defer l.close()
	if p.had && !l.present {
		w.r.fault("publisher %s: its session is %s", p.name, lost)
	}
	p.had = !p.clean
	for _, s := range w.subscribers {
		select {
		case <-s.ready:
		default:
			return fmt.Errorf("subscriber %s has not subscribed yet", s.name)
		}
	}
	for i := range p.inFlight { // [MQTT-4.4.0-1]
		if m := &p.inFlight[i]; m.released {
			l.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: m.id})
		} else {
			p.send(w, l, m, !p.clean)
		}
	}
	drain, most := w.isDraining(), window
	if w.scarce {
		most = 1 // otherwise a message could overtake one that was refused
	}
	left := quota
	if w.limited {
		left = window
	}
	for {
		for !drain && left > 0 && len(p.inFlight) < most {
			p.id = p.id%65535 + 1
			p.inFlight = append(p.inFlight, outgoing{number: p.next, id: p.id})
			p.next++
			p.begun.Store(int64(p.next))
			left--
			p.send(w, l, &p.inFlight[len(p.inFlight)-1], false)
		}
		if drain && len(p.inFlight) == 0 {
			p.once.Do(func() { close(p.done) })
			l.send(&mqtt.Disconnect{})
			if err := l.flush(); err != nil {
				return err
			}
			return errDone
		}
		if w.cluster && left == 0 && len(p.inFlight) == 0 {
			if p.waits = (time.Time{}); w.limited {
				time.Sleep(pace)
			}
			return nil // and connect to another machine, as if the network had failed
		}
		packet, err := l.read()
		if err != nil {
			return err
		}
		// Without a quorum, a node gives up a message after 20 seconds, with the later ones of its
		// publisher. It refuses the CONNECT of a publisher with a stored session before that.
		d, isEnd := packet.(*mqtt.Disconnect)
		if isEnd && w.cluster && p.clean && d.Reason == mqtt.ServerBusy {
			return d.Reason
		}
		ack, ok := packet.(*mqtt.Ack)
		if !ok {
			w.r.fault("publisher %s: got %+v", p.name, packet)
			return errStopped
		}
		if err := p.acknowledge(w, l, ack); err != nil {
			return err
		}
	}
}

func (p *publisher) send(w *world, l *link, m *outgoing, dup bool) {
	packet := &mqtt.Publish{
		Dup: dup, QoS: p.qos, PacketID: m.id, Topic: []byte(w.prefix + topicPrefix + p.name),
		Payload: fmt.Append(nil, m.number),
	}
	if p.version == mqtt.V5 {
		packet.Properties.SetMessageExpiry(sessionLife)
	}
	l.send(packet)
}

func (p *publisher) acknowledge(w *world, l *link, a *mqtt.Ack) error {
	for i := range p.inFlight {
		m := &p.inFlight[i]
		if m.id != a.PacketID {
			continue
		}
		switch {
		case a.Reason == mqtt.QuotaExceeded && w.scarce:
			return a.Reason // it is sent again on the next connection
		case a.Reason.Failed() && a.Kind != mqtt.PUBCOMP:
			// the broker may have handled the PUBREL before the crash
			w.r.fault("publisher %s: message %d was refused with %v", p.name, m.number, a.Reason)
		case a.Kind == mqtt.PUBREC:
			m.released = true
			l.send(&mqtt.Ack{Kind: mqtt.PUBREL, PacketID: m.id})
			return nil
		}
		if i > 0 && a.Kind == mqtt.PUBACK { // [MQTT-4.6.0-2]
			w.r.fault("publisher %s: PUBACK for %d %s, before that for %d",
				p.name, m.number, reordered, p.inFlight[0].number)
		}
		p.inFlight = append(p.inFlight[:i:i], p.inFlight[i+1:]...)
		w.r.count(&w.r.acked)
		w.r.pause(time.Since(p.waits))
		p.waits = time.Now()
		p.served.Add(1)
		return nil
	}
	if a.Kind == mqtt.PUBCOMP || a.Kind == mqtt.PUBREC {
		return nil // a repeated acknowledgement
	}
	w.r.fault("publisher %s: %v for an unknown message, packet id %d", p.name, a.Kind, a.PacketID)
	return errStopped
}
