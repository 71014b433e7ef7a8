package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// hangTime is how long a machine may stay ready while its disk hangs. The manual promises about 3
// seconds; the rest is for a busy host.
const hangTime = 10 * time.Second

// hangTopic is the topic of the message that is published while a disk hangs.
const hangTopic = "hang"

// hangDisk freezes the file system of the machine with the most sessions. It must give them up, and
// the others must serve them.
func (f *fleet) hangDisk() error {
	if err := f.whole(); err != nil {
		return err
	}
	all, victim := f.members(), f.busiest()
	healthy := all[slices.IndexFunc(all, func(m *member) bool { return m != victim })]
	var waiters []*waiter
	for i := range 4 * len(all) {
		v := &waiter{id: fmt.Sprint("waiter", i)}
		if err := retry(func() error { return v.subscribe(f.w, all[i%len(all)]) }); err != nil {
			return err
		}
		defer v.link.close()
		waiters = append(waiters, v)
	}
	f.hanging.Store(true)
	f.w.diskFails.Store(true)
	defer f.w.diskFails.Store(false)
	thaw, err := victim.volume.freeze()
	if err != nil {
		return err
	}
	frozen := time.Now()
	err = f.checkHang(victim, healthy, waiters, frozen)
	if err == nil && len(all) == 3 {
		err = f.checkOutageBesideHang(healthy)
	}
	f.last(2 * time.Second)
	if err := errors.Join(err, thaw()); err != nil {
		return err
	}
	if err := retry(victim.ready); err != nil {
		return fmt.Errorf("machine %d after its disk works again: %w", victim.place, err)
	}
	return nil
}

// checkHang checks the promises for a victim whose disk has been frozen since some time.
func (f *fleet) checkHang(victim, healthy *member, waiters []*waiter, frozen time.Time) error {
	if !holdsWithin(hangTime, func() bool { return victim.ready() != nil }) {
		return fmt.Errorf("machine %d is still ready after %v", victim.place, hangTime)
	}
	if f.o.verbose {
		fmt.Printf("         /readyz fails after %.1fs\n", time.Since(frozen).Seconds())
	}
	payload := fmt.Sprint(f.random.Uint64())
	if err := retry(func() error { return publishAt(f.w, healthy, payload) }); err != nil {
		return fmt.Errorf("machine %d acknowledges nothing: %w", healthy.place, err)
	}
	errs := make([]error, len(waiters))
	var waiting sync.WaitGroup
	for i, v := range waiters {
		waiting.Go(func() { errs[i] = v.await(f.w, healthy, payload) })
	}
	waiting.Wait()
	if l, err := dialAt(f.w, victim.address(), "late", false); err == nil {
		l.close()
		errs = append(errs, fmt.Errorf("machine %d accepts a persistent session", victim.place))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return f.othersServeAll()
}

// checkOutageBesideHang stops a healthy machine until the others have recorded all shards as
// ownerless. When it is back, no subscription may wait for the disk that hangs.
func (f *fleet) checkOutageBesideHang(healthy *member) error {
	f.w.withoutMajority.Store(true)
	defer f.w.withoutMajority.Store(false)
	if err := healthy.kill(); err != nil {
		return err
	}
	time.Sleep(6 * time.Second)
	if err := f.boot(healthy); err != nil {
		return err
	}
	late := &waiter{id: "latecomer"}
	if err := retry(func() error { return late.subscribe(f.w, healthy) }); err != nil {
		return fmt.Errorf("machine %d grants no subscription: %w", healthy.place, err)
	}
	late.link.close()
	return nil
}

func publishAt(w *world, m *member, payload string) error {
	l, err := dialAt(w, m.address(), "herald", true)
	if err != nil {
		return err
	}
	defer l.close()
	l.send(&mqtt.Publish{QoS: 1, PacketID: 1, Topic: []byte(hangTopic), Payload: []byte(payload)})
	return expectAck(l, mqtt.Success)
}

// waiter has a persistent session. Unlike the other clients it does not leave a silent connection,
// so it notices a machine that keeps its sessions without serving them.
type waiter struct {
	id   string
	link *link
}

func (v *waiter) subscribe(w *world, m *member) error {
	l, err := dialAt(w, m.address(), v.id, false)
	if err != nil {
		return err
	}
	if err := l.subscribe(hangTopic); err != nil {
		l.close()
		return err
	}
	v.link = l
	return nil
}

// await waits for a message. If the connection ends, it connects to a healthy machine.
func (v *waiter) await(w *world, healthy *member, payload string) error {
	v.link.silence = patience
	err := v.link.receiveUntil(payload)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fmt.Errorf("%s stays connected, and gets nothing", v.id)
	}
	if err != nil {
		err = retry(func() error {
			l, err := dialAt(w, healthy.address(), v.id, false)
			if err != nil {
				return err
			}
			defer l.close()
			return l.receiveUntil(payload)
		})
	}
	if err != nil {
		return fmt.Errorf("the message for %s is %s: %w", v.id, lost, err)
	}
	w.r.count(&w.r.checks)
	return nil
}

// receiveUntil acknowledges messages at QoS 1 until one has a payload.
func (l *link) receiveUntil(payload string) error {
	for {
		p, err := l.receive(nil)
		if err != nil {
			return err
		}
		if string(p.Payload) == payload {
			_ = l.flush() // without the acknowledgement the message comes again, and is skipped
			return nil
		}
	}
}
