package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// subscriber receives the messages of all publishers. Its session never ends.
type subscriber struct {
	name    string
	version mqtt.Version
	leaves  bool   // closes its connection after 100 messages
	rare    int    // connects only in every rare-th round; 0: in every round
	team    *team  // of a shared subscription; nil: the subscriber gets all messages itself
	feed    string // This is the filter of a stream or a queue that it reads, or empty.

	ready    chan struct{}   // closed when its subscription was acknowledged
	had      bool            // the broker has acknowledged the session and the subscription
	last     map[string]int  // by publisher: the number of the next message
	received map[uint16]bool // packet identifiers of QoS 2 messages, between PUBLISH and PUBREL
}

func (s *subscriber) play(w *world) error {
	drain := w.isDraining()
	if s.had && !drain && s.rare > 0 && !w.limited && w.life()%s.rare != 0 {
		return nil
	}
	if s.had && drain { // when the publishers are done, it is known which messages must come
		for _, p := range w.publishers {
			<-p.done
		}
	}
	l, err := dial(w, "sub"+s.name, s.version, false)
	if err != nil {
		return err
	}
	defer l.close()
	if s.had && !l.present {
		w.r.fault("subscriber %s: its session is %s", s.name, lost)
	}
	if !s.had {
		s.last, s.received = make(map[string]int), make(map[uint16]bool)
		filter := topicPrefix + "+"
		if s.feed != "" {
			filter = s.feed
		} else if s.team != nil {
			filter = teamFilter
		}
		l.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
			{Filter: filter, Options: 2},
		}})
		p, err := l.read()
		if err != nil {
			return err
		}
		if ack, ok := p.(*mqtt.Suback); !ok || ack.Reasons[0].Failed() {
			return fmt.Errorf("got %+v for SUBSCRIBE", p)
		}
		s.had = true
		close(s.ready)
		if drain {
			return nil
		}
	}
	looks, seen := 0, 0
	if drain && s.team != nil { // another member may get the last message
		l.silence, looks = patience/teamLooks, teamLooks
	}
	for n := 0; !drain || !s.complete(w); n++ {
		if s.leaves && !drain && n == 100 {
			return nil // as if the network had failed
		}
		p, err := l.read()
		if err != nil {
			if looks > 0 && s.team.count() > seen { // another member still gets messages
				looks, seen = teamLooks, s.team.count()
			}
			if looks--; looks > 0 && errors.Is(err, os.ErrDeadlineExceeded) {
				continue
			}
			if drain && (!w.cluster || errors.Is(err, os.ErrDeadlineExceeded)) {
				s.missing(w, err)
				return errDone
			}
			return err
		}
		switch p := p.(type) {
		case *mqtt.Publish:
			s.deliver(w, l, p)
			if drain && l.silence == 0 { // Nothing is lost while a long queue is still arriving.
				_ = l.nc.SetDeadline(time.Now().Add(patience)) // The next read has the same error.
			}
		case *mqtt.Ack: // PUBREL
			delete(s.received, p.PacketID)
			l.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
		}
	}
	l.send(&mqtt.Disconnect{})
	if err := l.flush(); err != nil {
		return err
	}
	return errDone
}

func (s *subscriber) deliver(w *world, l *link, p *mqtt.Publish) {
	switch p.QoS {
	case 1:
		l.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
	case 2:
		l.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID})
		if s.received[p.PacketID] {
			w.r.count(&w.r.again)
			if !p.Dup { // [MQTT-3.3.1-1]
				w.r.fault("subscriber %s: packet id %d comes again without DUP", s.name, p.PacketID)
			}
			return
		}
		s.received[p.PacketID] = true
	}
	from := strings.TrimPrefix(string(p.Topic), topicPrefix)
	n, err := strconv.Atoi(string(p.Payload))
	if err != nil {
		w.r.fault("subscriber %s: payload %q", s.name, p.Payload)
		return
	}
	if s.team != nil {
		s.team.deliver(w, s.name, from, n, p.QoS)
		return
	}
	want := s.last[from]
	switch {
	case n == want:
		s.last[from]++
		w.r.count(&w.r.received)
	case n > want:
		s.miss(w, n-want, "subscriber %s: %d of %s after %d: %s or %s",
			s.name, n, from, want-1, lost, reordered)
		s.last[from] = n + 1
	case p.QoS == 2 && w.publishesOnce(from):
		w.r.fault("subscriber %s: %d of %s after %d: %s", s.name, n, from, want-1, duplicated)
	default:
		w.r.count(&w.r.again)
	}
}

// complete reports whether all messages of all publishers have arrived.
func (s *subscriber) complete(w *world) bool {
	for _, p := range w.publishers {
		if n, _ := s.lacks(p); n > 0 {
			return false
		}
	}
	return len(s.received) == 0
}

func (s *subscriber) missing(w *world, err error) {
	for _, p := range w.publishers {
		if n, first := s.lacks(p); n > 0 {
			s.miss(w, n, "subscriber %s: %d messages of %s, from %d on, are %s (%v)",
				s.name, n, p.name, first, lost, err)
		}
	}
}

// lacks returns how many messages of a publisher have not come, and the first one of them.
func (s *subscriber) lacks(p *publisher) (n, first int) {
	if s.team != nil {
		return s.team.lacks(p)
	}
	return p.next - s.last[p.name], s.last[p.name]
}
