package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/testkit/faultynet"
)

// kind is a kind of trouble that a cluster must survive.
type kind struct {
	name   string
	happen func(*fleet) error
}

var kinds = []kind{
	{"a machine is killed", (*fleet).killOne},
	{"all machines are killed at once", (*fleet).killAll},
	{"a disk is gone", (*fleet).loseDisk},
	{"a disk fails", (*fleet).fill},
	{"a machine stands still", (*fleet).freeze},
	{"all machines share half a core", (*fleet).starve},
	{wrongClock, (*fleet).shiftClock},
	{"the leader is cut off", (*fleet).isolate},
	{"two machines are cut off", (*fleet).part},
	{"one direction is cut", (*fleet).cutWay},
	{slowNetwork, (*fleet).slow},
	{breaks, (*fleet).lossy},
	{"all machines restart in turn", (*fleet).restart},
	{"a machine comes, and another goes", (*fleet).exchange},
	{"clients fight for sessions", (*fleet).storm},
	{brokenPromise, (*fleet).loseMost},
}

// brokenPromise is more than a cluster survives. It only shows that the clients notice a loss.
const brokenPromise = "most disks are gone"

// kinds returns the kinds of trouble for a run.
func (o *options) kinds() (all []kind) {
	if o.scarce {
		return []kind{scarce}
	}
	all = slices.Clone(kinds)
	if o.full {
		all = append(all, outages...)
	}
	if o.operations {
		all = append(all, operations...)
	}
	return slices.DeleteFunc(all, func(k kind) bool { return !o.allows(k.name) })
}

// newDeck returns each kind of trouble of a run once, in random order, but the operations first.
func (o *options) newDeck(random *rand.Rand) []kind {
	all := o.kinds()
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	first, rest := splitOffOperations(all)
	return append(first, rest...)
}

func splitOffOperations(all []kind) (ofOperations, others []kind) {
	for _, k := range all {
		if hasKind(operations, k.name) {
			ofOperations = append(ofOperations, k)
		} else {
			others = append(others, k)
		}
	}
	return ofOperations, others
}

// allows reports whether a run can have a kind of trouble.
func (o *options) allows(name string) bool {
	chosen := slices.Contains(o.only, name)
	if len(o.only) > 0 && !chosen {
		return false
	}
	switch name {
	case brokenPromise:
		return chosen
	case wrongClock:
		return chosen || o.clocks
	case slowNetwork, breaks:
		return !o.wired
	case powerLoss:
		return o.wired
	case twoLost:
		return o.copies() == 5
	case hungDisk:
		return o.volumes
	case evenSplit:
		return o.nodes%2 == 0
	case zoneLoss:
		return o.zones > 0
	}
	return true
}

// choose adds a kind of trouble to -only.
func (o *options) choose(name string) error {
	o.only = append(o.only, name)
	o.operations = o.operations || hasKind(operations, name)
	return nil
}

func hasKind(all []kind, name string) bool {
	return slices.ContainsFunc(all, func(k kind) bool { return k.name == name })
}

// checkLayout returns an error if the flags describe no cluster, or choose a trouble that it cannot
// have.
func (o *options) checkLayout() error {
	if o.nodes < 3 || o.nodes >= places {
		return fmt.Errorf("-nodes is %d, expected 3 to %d", o.nodes, places-1)
	}
	if o.zones != 0 && (o.zones < 3 || o.zones > o.nodes) {
		return fmt.Errorf("-zones is %d, expected 3 to %d", o.zones, o.nodes)
	}
	if !slices.Contains([]int{0, 3, 5}, o.replicas) || o.replicas > o.nodes {
		return fmt.Errorf("-replicas is %d, expected 3 or 5, and at most -nodes", o.replicas)
	}
	for _, name := range o.only {
		if hasKind(o.kinds(), name) {
			continue
		}
		others := *o
		others.only = nil
		var names []string
		for _, k := range others.kinds() {
			names = append(names, k.name)
		}
		return fmt.Errorf("these flags allow no trouble called %q: expected one of %q", name, names)
	}
	return nil
}

// last lets time pass, at most so much. With -full it is twice as much, so that the machines give
// each other up.
func (f *fleet) last(most time.Duration) {
	if f.o.full {
		most *= 2
	}
	time.Sleep(most/20 + time.Duration(f.random.Int64N(int64(most))))
}

func (f *fleet) any() *member { return f.members()[0] }

// killOne kills a machine. Sometimes the others are not told that its connections have ended.
func (f *fleet) killOne() error {
	victim := f.any()
	if f.random.IntN(2) == 0 {
		f.net.isolate(victim.place)
	}
	if err := victim.kill(); err != nil {
		return err
	}
	f.last(5 * time.Second)
	f.net.heal()
	return f.boot(victim)
}

func (f *fleet) killAll() error {
	all := f.members()
	for _, m := range all {
		if err := m.kill(); err != nil {
			return err
		}
	}
	f.w.heir.excuse()
	f.presence.excuseWatchers()
	return f.boot(all...)
}

// loseDisk kills a machine and removes its data. A new machine takes its place.
func (f *fleet) loseDisk() error {
	if err := f.whole(); err != nil {
		return err
	}
	victim := f.any()
	known := f.nodeOf(victim)
	if err := victim.kill(); err != nil {
		return err
	}
	f.last(2 * time.Second)
	if err := f.remove(victim, known.ID); err != nil {
		return err
	}
	// Until the new machine has its replicas, the next fault would be a second one, and would take
	// the quorum that the clients' checks assume.
	return errors.Join(f.boot(victim), f.whole())
}

// remove removes a machine that does not run from the cluster, and its data from the disk.
func (f *fleet) remove(m *member, id string) (err error) {
	m.in = false
	if !await(func() bool {
		err = f.ask(http.MethodDelete, "/nodes/"+id, nil, nil)
		return !slices.ContainsFunc(f.nodes(), func(n node) bool { return n.ID == id }) &&
			len(f.nodes()) > 0
	}) {
		return fmt.Errorf("it cannot be removed from the cluster: %w", err)
	}
	return os.RemoveAll(m.data())
}

// fill makes the writes of a machine fail. It must end then, because it cannot keep its promises.
func (f *fleet) fill() error {
	victim := f.any()
	f.w.diskFails.Store(true)
	defer f.w.diskFails.Store(false)
	if err := fillDisk(victim.life.Cmd.Process); err != nil {
		return err
	}
	select {
	case <-victim.life.Ended():
	case <-time.After(stopTime):
		return fmt.Errorf("machine %d still runs:\n%s", victim.place, victim.abort())
	}
	f.last(2 * time.Second)
	return f.boot(victim)
}

// freeze halts a machine for some time. It does not know what it has lost meanwhile.
func (f *fleet) freeze() error {
	victim := f.any()
	err := freeze(victim.life.Cmd.Process)
	f.last(5 * time.Second)
	return errors.Join(err, thaw(victim.life.Cmd.Process))
}

// starve lets each machine run for a sixth of the time, as a limit of a container does.
func (f *fleet) starve() (err error) {
	all := f.members()
	for range 50 {
		for _, m := range all {
			err = errors.Join(err, freeze(m.life.Cmd.Process))
		}
		time.Sleep(100 * time.Millisecond)
		for _, m := range all {
			err = errors.Join(err, thaw(m.life.Cmd.Process))
		}
		time.Sleep(20 * time.Millisecond)
	}
	return err
}

// shiftClock gives a machine another time, some minutes before or after that of the others.
func (f *fleet) shiftClock() error {
	victim := f.any()
	off := time.Duration(f.random.IntN(1200)-600) * time.Second
	victim.clockOffset = off
	victim.env = []string{"UNIO_CLOCK=" + off.String()}
	if err := errors.Join(victim.stop(), f.boot(victim)); err != nil {
		return err
	}
	began := f.nodeOf(victim).Started
	if differs := time.Until(began) - off; differs.Abs() > time.Minute {
		return fmt.Errorf("the command does not know UNIO_CLOCK: see tools/clock.sh. "+
			"It has started at %v", began)
	}
	return nil
}

// busiest returns the machine with the most sessions.
func (f *fleet) busiest() *member {
	leader, most := f.any(), -1
	for _, n := range f.nodes() {
		for _, m := range f.members() {
			if m.gate() == n.Address && n.Sessions > most {
				leader, most = m, n.Sessions
			}
		}
	}
	return leader
}

// isolate cuts off the machine with the most sessions.
func (f *fleet) isolate() error {
	f.net.isolate(f.busiest().place)
	f.last(6 * time.Second)
	return nil
}

// part cuts the connection between two machines. Others reach both.
func (f *fleet) part() error {
	two := f.members()
	f.net.cut(two[0].place, two[1].place)
	f.net.cut(two[1].place, two[0].place)
	f.last(6 * time.Second)
	return nil
}

// cutWay holds what one machine sends to another one, or to all others.
func (f *fleet) cutWay() error {
	all := f.members()
	for _, other := range all[1 : 2+f.random.IntN(len(all)-1)] {
		f.net.cut(all[0].place, other.place)
	}
	f.last(6 * time.Second)
	return nil
}

func (f *fleet) slow() error {
	f.net.all(faultynet.Weather{
		Delay: time.Duration(1+f.random.IntN(100)) * time.Millisecond, Rate: 1 << 20,
	})
	f.last(6 * time.Second)
	return nil
}

func (f *fleet) lossy() error {
	f.net.all(faultynet.Weather{Delay: time.Millisecond, Breaks: 20 + f.random.IntN(2000)})
	f.last(6 * time.Second)
	return nil
}

// restart stops one machine after the other, as for an upgrade.
func (f *fleet) restart() error {
	for _, m := range f.members() {
		if err := errors.Join(m.stop(), f.boot(m)); err != nil {
			return err
		}
		if err := errors.Join(f.recovers(), f.whole()); err != nil {
			return err
		}
	}
	return nil
}

// exchange adds a machine to the cluster, and then takes another one away. Meanwhile the network
// fails at times.
func (f *fleet) exchange() error {
	if err := f.whole(); err != nil {
		return err
	}
	leaves := f.any()
	comes := f.all[slices.IndexFunc(f.all, func(m *member) bool { return !m.in })]
	comes.zone = leaves.zone
	mended := f.cutSometimes()
	err := f.boot(comes)
	f.open()
	if err = errors.Join(err, f.whole()); err != nil {
		return err
	}
	<-mended
	mended = f.cutSometimes()
	id := f.nodeOf(leaves).ID
	if !await(func() bool {
		over := map[string]any{"seconds": 1}
		return f.ask(http.MethodPost, "/nodes/"+id+"/drain", over, nil) == nil
	}) {
		return errors.New("the machine cannot be drained")
	}
	if !await(func() bool { return f.nodeOf(leaves).State == "drained" }) {
		return fmt.Errorf("the machine is not drained after a minute: %+v", f.nodeOf(leaves))
	}
	<-mended
	if err := errors.Join(leaves.stop(), f.remove(leaves, id)); err != nil {
		return err
	}
	f.open()
	return f.whole()
}

// cutSometimes cuts the connection between two machines soon, and mends it after some seconds. Then
// it closes the channel.
func (f *fleet) cutSometimes() (mended chan struct{}) {
	two := f.members()
	begin, length := f.random.IntN(2000), f.random.IntN(4000)
	mended = make(chan struct{})
	go func() {
		defer close(mended)
		time.Sleep(time.Duration(begin) * time.Millisecond)
		f.net.cut(two[0].place, two[1].place)
		f.net.cut(two[1].place, two[0].place)
		time.Sleep(time.Duration(length) * time.Millisecond)
		f.net.heal()
	}()
	return mended
}

// storm has many clients connect by way of all machines at the same time, again and again.
func (f *fleet) storm() error {
	for len(f.crowd) < 30 {
		f.crowd = append(f.crowd, &rival{id: fmt.Sprint("crowd", len(f.crowd))})
	}
	until := time.Now().Add(3 * time.Second)
	var fighting sync.WaitGroup
	for _, v := range f.crowd {
		fighting.Go(func() {
			for time.Now().Before(until) {
				_ = v.play(f.w)
			}
		})
	}
	fighting.Wait()
	return nil
}

// loseMost loses the disks of all machines but one, while that one lacks the latest messages. The
// machines do not notice that: they still know who they are, but not that they had data.
func (f *fleet) loseMost() error {
	if err := f.whole(); err != nil {
		return err
	}
	f.net.isolate(f.all[0].place) // it has begun the cluster, and would begin it again
	// A client that chose that node three times in a row would wait there for the whole minute.
	var others []string
	for _, m := range f.all[1:f.o.nodes] {
		others = append(others, m.address())
	}
	f.w.shut()
	f.w.openAll(others, others)
	if !f.w.serves() {
		return errors.New("the others do not go on")
	}
	f.last(time.Second)
	all := f.members()
	for _, m := range all {
		if err := m.kill(); err != nil {
			return err
		}
	}
	for _, m := range all {
		if m == f.all[0] {
			continue
		}
		id, err := os.ReadFile(m.identity())
		id = bytes.Replace(id, []byte(`"started":true`), []byte(`"started":false`), 1)
		if err = errors.Join(err, os.RemoveAll(m.data()),
			os.MkdirAll(filepath.Dir(m.identity()), 0o700),
			os.WriteFile(m.identity(), id, 0o600)); err != nil {
			return err
		}
	}
	f.net.heal()
	return f.boot(all...)
}
