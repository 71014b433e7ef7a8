package main

import (
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// visitor subscribes with a clean session, and stays for as long as it can. It must get all that is
// published after its SUBACK, or lose its connection.
type visitor struct{ id string }

// gap names a message that a later one has overtaken.
type gap struct {
	from   string
	number int
}

func (v *visitor) play(w *world) error {
	if w.isDraining() {
		return errDone
	}
	l, err := dial(w, v.id, mqtt.V5, true)
	if err != nil {
		return err
	}
	defer l.close()
	l.silence = patience
	if err := l.subscribe(topicPrefix + "+"); err != nil {
		return err
	}
	next, gaps := make(map[string]int), make(map[gap]time.Time)
	for _, p := range w.publishers {
		next[p.name] = int(p.begun.Load())
	}
	unreleased := make(map[uint16]bool)
	for {
		p, err := l.receive(unreleased)
		if err != nil {
			return err
		}
		from := strings.TrimPrefix(string(p.Topic), topicPrefix)
		n, err := strconv.Atoi(string(p.Payload))
		if err != nil {
			return err
		}
		delete(gaps, gap{from, n})
		for ; next[from] <= n; next[from]++ {
			if next[from] < n {
				gaps[gap{from, next[from]}] = time.Now()
			}
		}
		w.r.count(&w.r.visits)
		// A machine that is cut off learns of a gap only when it is back.
		maps.DeleteFunc(gaps, func(g gap, since time.Time) bool {
			late := time.Since(since) > patience
			if late {
				w.r.miss(1, "%s: %d of %s is %s, and the connection stays",
					v.id, g.number, g.from, lost)
			}
			return late
		})
	}
}

// subscribe subscribes at QoS 2, and waits for SUBACK. Messages before it are acknowledged, and
// forgotten.
func (l *link) subscribe(filter string) error {
	l.send(&mqtt.Subscribe{
		PacketID: 1, Subscriptions: []mqtt.Subscription{{Filter: filter, Options: 2}},
	})
	for {
		p, err := l.read()
		if err != nil {
			return err
		}
		if _, ok := p.(*mqtt.Suback); ok {
			return nil
		}
		l.answer(p)
	}
}

// answer acknowledges PUBLISH and PUBREL.
func (l *link) answer(p mqtt.Packet) {
	switch p := p.(type) {
	case *mqtt.Publish:
		switch p.QoS {
		case 1:
			l.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
		case 2:
			l.send(&mqtt.Ack{Kind: mqtt.PUBREC, PacketID: p.PacketID})
		}
	case *mqtt.Ack:
		l.send(&mqtt.Ack{Kind: mqtt.PUBCOMP, PacketID: p.PacketID})
	}
}

// receive returns the next message. unreleased has the packet ids of those at QoS 2 that may come
// again.
func (l *link) receive(unreleased map[uint16]bool) (*mqtt.Publish, error) {
	for {
		p, err := l.read()
		if err != nil {
			return nil, err
		}
		l.answer(p)
		switch p := p.(type) {
		case *mqtt.Ack:
			delete(unreleased, p.PacketID)
		case *mqtt.Publish:
			if p.QoS < 2 {
				return p, nil
			} else if !unreleased[p.PacketID] {
				unreleased[p.PacketID] = true
				return p, nil
			}
		}
	}
}

// inbox is a stored session that collects payloads.
type inbox struct {
	id, filter string
	each       func(payload string) // called for each message; may be nil

	got        map[string]int // nil: it has not subscribed yet
	unreleased map[uint16]bool
}

// visit connects, and takes messages until enough returns true.
func (in *inbox) visit(w *world, enough func() bool) error {
	l, err := dial(w, in.id, mqtt.V5, false)
	if err != nil {
		return err
	}
	defer l.close()
	if in.got == nil {
		if err := l.subscribe(in.filter); err != nil {
			return err
		}
		in.got, in.unreleased = make(map[string]int), make(map[uint16]bool)
	}
	for !enough() {
		p, err := l.receive(in.unreleased)
		if err != nil {
			return err
		}
		if in.got[string(p.Payload)]++; in.each != nil {
			in.each(string(p.Payload))
		}
	}
	return nil
}
