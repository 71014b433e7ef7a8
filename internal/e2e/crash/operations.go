package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// operations are the kinds of trouble for -operations. A run begins with all that it can have.
var operations = []kind{
	{hungDisk, (*fleet).hangDisk},
	{"addresses change", (*fleet).changeAddresses},
	{"a rollout empties a volume", (*fleet).rollOut},
	{evenSplit, (*fleet).splitInHalves},
	{zoneLoss, (*fleet).loseZone},
}

// Kinds of trouble that not every layout can have.
const (
	hungDisk  = "a disk hangs"
	evenSplit = "the cluster splits in halves"
	zoneLoss  = "a zone is lost"
)

// changeAddresses restarts two machines with new addresses, one after the other. So at least one of
// them has not the lowest id. Each must return as the same member.
func (f *fleet) changeAddresses() error {
	for _, m := range f.members()[:2] {
		before := f.nodeOf(m).ID
		end := m.stop
		if f.random.IntN(2) == 0 {
			end = m.kill
		}
		if err := errors.Join(end(), f.assignAddress(m)); err != nil {
			return err
		}
		f.last(time.Second)
		if err := f.boot(m); err != nil {
			return err
		}
		if after := f.nodeOf(m).ID; after != before {
			return fmt.Errorf("machine %d was node %q, and at its new address is node %q",
				m.place, before, after)
		}
		if err := f.whole(); err != nil {
			return err
		}
	}
	return nil
}

// rollOut restarts all machines as Kubernetes does: it stops the next one as soon as the last one
// is ready. One of them, but not the last, returns with an empty volume.
func (f *fleet) rollOut() error {
	if err := f.whole(); err != nil {
		return err
	}
	all := f.members()
	emptied := f.random.IntN(len(all) - 1)
	for i, m := range all {
		if err := m.stop(); err != nil {
			return err
		}
		if i == emptied {
			if err := os.RemoveAll(m.data()); err != nil {
				return err
			}
		}
		if i == emptied+1 {
			if err := f.othersServeAll(); err != nil {
				return fmt.Errorf("machine %d was ready too early: %w", all[emptied].place, err)
			}
		}
		if err := f.boot(m); err != nil {
			return err
		}
		if err := testenv.Poll(startTime, m.ready); err != nil {
			return fmt.Errorf("machine %d: %w", m.place, err)
		}
	}
	return f.whole()
}

// ready returns the error that /readyz reports.
func (m *member) ready() error {
	c, err := client.New(client.Options{Socket: m.socket()})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), impatience)
	defer cancel()
	return c.Ready(ctx)
}

// othersServeAll checks that the machines which run serve the clients, and can write to all shards.
func (f *fleet) othersServeAll() error {
	if !f.w.serves() {
		return errors.New("the others do not go on")
	}
	shard := 0
	if err := retry(func() error { return retainInEachShard(f.w, &shard) }); err != nil {
		return fmt.Errorf("the others cannot write to shard %d: %w", shard, err)
	}
	return nil
}

// retainInEachShard waits for the acknowledgement of a retained message in each shard. It goes on
// with the shard that has the number next.
func retainInEachShard(w *world, next *int) error {
	l, err := dial(w, "shards", mqtt.V5, true)
	if err != nil {
		return err
	}
	defer l.close()
	for shard := *next; shard < store.Shards; shard++ {
		l.send(&mqtt.Publish{
			QoS: 1, PacketID: uint16(shard + 1), Retain: true,
			Topic: []byte(store.KeyIn(byte(shard), "shard/")), Payload: []byte("x"),
		})
	}
	for ; *next < store.Shards; *next++ {
		if err := expectAck(l, mqtt.Success, mqtt.NoMatchingSubscribers); err != nil {
			return err
		}
	}
	return nil
}

// loseZone ends all machines of a zone at once. The others must serve all shards.
func (f *fleet) loseZone() error {
	if err := errors.Join(f.whole(), f.withoutProblems()); err != nil {
		return err
	}
	zone := f.any().zone
	victims := slices.DeleteFunc(f.members(), func(m *member) bool { return m.zone != zone })
	if f.random.IntN(2) == 0 { // the others are not told that the connections have ended
		for _, m := range victims {
			f.net.isolate(m.place)
		}
	}
	for _, m := range victims {
		if err := m.kill(); err != nil {
			return err
		}
	}
	f.last(2 * time.Second)
	if err := f.othersServeAll(); err != nil {
		return fmt.Errorf("without %s: %w", zone, err)
	}
	f.net.heal()
	return f.boot(victims...)
}

// isUnexpected reports whether a problem is not about a clock that a round has made wrong.
func (f *fleet) isUnexpected(problem string) bool {
	isWrong := func(m *member) bool { return m.clockOffset != 0 }
	return !strings.Contains(problem, "has a different clock") ||
		!slices.ContainsFunc(f.members(), isWrong)
}

// withoutProblems waits until the status of the cluster lists no problem, and no shard is moving.
func (f *fleet) withoutProblems() error {
	return retry(func() error {
		all := f.nodes()
		for _, n := range all {
			if n.Moving > 0 ||
				n.Cluster != nil && slices.ContainsFunc(n.Cluster.Problems, f.isUnexpected) {
				return fmt.Errorf("the cluster does not settle: %+v, %+v", n, n.Cluster)
			}
		}
		if len(all) == 0 {
			return errors.New("no machine shows the status")
		}
		return nil
	})
}

// splitTime is how long an even split lasts at least. It is longer than the 20 seconds for which a
// machine retries a retained message.
const splitTime = 25 * time.Second

// splitInHalves cuts the cluster into two parts of equal size, so that neither has a majority. A
// client of each machine publishes retained messages at QoS 0 meanwhile. Afterwards its values must
// be everywhere, or it must be disconnected, so that it publishes them again.
func (f *fleet) splitInHalves() error {
	if err := f.whole(); err != nil {
		return err
	}
	all := f.members()
	var sensors []*sensor
	for _, m := range all {
		s := &sensor{id: fmt.Sprint("sensor", m.place), value: fmt.Sprint(f.random.Uint64())}
		if err := retry(func() error { return s.connect(f.w, m.address()) }); err != nil {
			return err
		}
		defer s.link.close()
		sensors = append(sensors, s)
	}
	f.w.withoutMajority.Store(true)
	for _, a := range all[:len(all)/2] {
		for _, b := range all[len(all)/2:] {
			f.net.cut(a.place, b.place)
			f.net.cut(b.place, a.place)
		}
	}
	for i := range sensorTopics {
		for _, s := range sensors {
			s.publish(i)
		}
		time.Sleep(splitTime / sensorTopics)
	}
	f.last(time.Second)
	f.net.heal()
	err := f.recovers()
	f.w.withoutMajority.Store(false)
	if err != nil {
		return err
	}
	for _, s := range sensors {
		if err := testenv.Poll(patience, func() error { return s.check(f.w) }); err != nil {
			return err
		}
		f.r.count(&f.r.checks)
	}
	return nil
}

// sensor publishes one value to several topics, retained and at QoS 0.
type sensor struct {
	id, value string
	link      *link
}

const sensorTopics = 10

func (s *sensor) topic(i int) string { return fmt.Sprint("sensors/", s.id, "/", i) }

func (s *sensor) connect(w *world, address string) (err error) {
	s.link, err = dialAt(w, address, s.id, true)
	return err
}

func (s *sensor) publish(i int) {
	s.link.send(&mqtt.Publish{Retain: true, Topic: []byte(s.topic(i)), Payload: []byte(s.value)})
	_ = s.link.flush() // check notices a connection that has ended
}

// check returns an error if a machine lacks a value of a sensor that is still connected.
func (s *sensor) check(w *world) error {
	if !s.link.answersPing() {
		return nil
	}
	for _, address := range w.machines() {
		got, err := readRetained(w, address, "sensors/"+s.id+"/+")
		if err != nil {
			return err
		}
		for i := range sensorTopics {
			if got[s.topic(i)] != s.value {
				return fmt.Errorf("the retained message of %s is %s at %s, and its publisher is "+
					"still connected", s.topic(i), lost, address)
			}
		}
	}
	return nil
}
