package main

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// heir gets the wills of all mortals and twins, and keeps their account.
type heir struct {
	inbox
	ready   chan struct{} // closed when it has subscribed
	once    sync.Once
	mortals sync.WaitGroup
	until   time.Time // at the end of the run: how long it waits for wills

	mu     sync.Mutex
	owed   map[string]bool      // wills that must come; true: of a stored session
	came   map[string]time.Time // payloads
	online map[string]bool      // twins whose later connection has got its acknowledgement
	dark   time.Time            // when all machines were down for the last time
}

const (
	willPrefix = "w/"
	onlineMark = "online " // before the client id in the message of a twin's later connection
)

// bequeath adds clean subscribers and clients with wills to a world.
func (w *world) bequeath() {
	h := &heir{
		ready: make(chan struct{}), owed: make(map[string]bool), came: make(map[string]time.Time),
		online: make(map[string]bool),
	}
	h.inbox = inbox{id: "heir", filter: willPrefix + "+", each: func(s string) { h.inherit(w, s) }}
	w.heir = h
	for i := range uint64(8) {
		m := &mortal{
			name: fmt.Sprint("mortal", i), stored: i%4 == 0, twin: i/2 == 0, stays: i > 5,
			random: rand.New(rand.NewPCG(w.seed, 4000+i)),
		}
		h.mortals.Add(1)
		w.running.Go(func() {
			defer h.mortals.Done()
			w.run(m, rand.New(rand.NewPCG(w.seed, 200+i)))
		})
	}
	w.enter(h, 199)
	for i := range uint64(3) {
		w.enter(&visitor{id: fmt.Sprint("visitor", i)}, 300+i)
	}
}

func (h *heir) play(w *world) error {
	if h.until.IsZero() && w.isDraining() {
		h.mortals.Wait()
		h.until = time.Now().Add(patience)
	}
	if h.until.IsZero() || time.Now().Before(h.until) {
		err := h.visit(w, func() bool {
			h.once.Do(func() { close(h.ready) })
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.until.IsZero() && w.isDraining() || !h.until.IsZero() && len(h.owed) == 0
		})
		if err != nil || h.until.IsZero() {
			return err
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for id := range h.owed {
		w.r.miss(1, "the will of %s is %s", id, lost)
	}
	return errDone
}

// inherit notes a message that has come.
func (h *heir) inherit(w *world, payload string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if strings.HasPrefix(payload, onlineMark) {
		h.came[payload] = time.Now()
		return
	}
	w.r.count(&w.r.wills)
	if !h.came[payload].IsZero() {
		w.r.fault("the will of %s is %s", payload, duplicated)
	}
	h.came[payload] = time.Now()
	delete(h.owed, payload)
	h.checkOrder(w, payload)
}

// checkOrder checks that the will of a twin has not followed its later connection. mu is held.
func (h *heir) checkOrder(w *world, id string) {
	if at := h.came[onlineMark+id]; h.online[id] && !at.IsZero() && h.came[id].After(at) {
		w.r.fault("the will of %s is %s: it follows a later connection", id, stale)
	}
}

// expect notes that the will of a connection must come.
func (h *heir) expect(id string, stored bool, began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.came[id].IsZero() && (stored || began.After(h.dark)) {
		h.owed[id] = stored
	}
}

// excuse says that all machines were down. So no one knows the wills of clean sessions. h may be
// nil.
func (h *heir) excuse() {
	if h == nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.dark = time.Now()
	for id, stored := range h.owed {
		if !stored {
			delete(h.owed, id)
		}
	}
}

// outlived reports whether the will of a client has come long ago.
func (h *heir) outlived(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return !h.came[id].IsZero() && time.Since(h.came[id]) > patience
}

// mortal connects with a will, each time with another client id. It leaves without DISCONNECT.
type mortal struct {
	name   string
	stored bool
	twin   bool // it connects a second time, and says that it is online
	stays  bool // for longer than a trouble lasts
	random *rand.Rand
	lives  int
}

func (m *mortal) play(w *world) error {
	if w.isDraining() {
		return errDone
	}
	select {
	case <-w.heir.ready:
	default:
		return nil
	}
	nc, err := w.dial(false)
	if err != nil {
		return err
	}
	m.lives++
	id, began := fmt.Sprint(m.name, "-", m.lives), time.Now()
	l, err := connectWith(w, nc, &mqtt.Connect{
		Version: mqtt.V5, ClientID: id, CleanStart: !m.stored,
		Will: &mqtt.Will{Topic: willPrefix + id, Payload: []byte(id), QoS: 2},
	})
	if err != nil {
		return err
	}
	defer l.close()
	if m.twin {
		time.Sleep(time.Second)
		return m.takeOver(w, id)
	}
	defer w.heir.expect(id, m.stored, began)
	life := 3 * time.Second
	if l.silence = patience; m.stays {
		life = 4 * patience
	}
	for until := began.Add(time.Duration(m.random.Int64N(int64(life)))); time.Now().Before(until); {
		time.Sleep(500 * time.Millisecond)
		outlived := w.heir.outlived(id)
		l.send(&mqtt.Pingreq{})
		if p, err := l.read(); err != nil || p.Type() != mqtt.PINGRESP {
			return err
		}
		if outlived {
			w.r.fault("%s is still connected, and its will is published: it is %s", id, stale)
			return errStopped
		}
	}
	return nil
}

// takeOver connects again, and publishes to the topic of the will.
func (m *mortal) takeOver(w *world, id string) error {
	l, err := dial(w, id, mqtt.V5, !m.stored)
	if err != nil {
		return err
	}
	defer l.close()
	ordered := !w.withoutMajority.Load()
	l.send(&mqtt.Publish{
		QoS: 1, PacketID: 1, Topic: []byte(willPrefix + id), Payload: []byte(onlineMark + id),
	})
	if p, err := l.read(); err != nil || p.Type() != mqtt.PUBACK {
		return err
	}
	w.heir.mu.Lock()
	defer w.heir.mu.Unlock()
	w.heir.online[id] = ordered
	w.heir.checkOrder(w, id)
	w.r.count(&w.r.checks)
	return nil
}
