package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// A fleet has three or five members, and each session has as many copies. One more place is for a
// machine that comes while another one goes.
const places = 5 + 1

// fleet is a cluster: processes of the real command, and the network between them. Clients connect
// to any of them. Each crash is a trouble of another kind (trouble.go).
type fleet struct {
	o      options
	r      *report
	w      *world
	random *rand.Rand
	net    network
	all    []*member
	deck   []kind   // the troubles that come next
	crowd  []*rival // see storm
	drops  map[*testenv.Process]int
}

// member is a machine of a cluster, or a place for one.
type member struct {
	process
	place int
	in    bool // the machine belongs to the cluster, and should run
}

func newFleet(o options, r *report, dir string) (*fleet, error) {
	if o.nodes != 3 && o.nodes != 5 {
		return nil, fmt.Errorf("-nodes is %d, expected 3 or 5", o.nodes)
	}
	if len(o.kinds()) == 0 {
		var names []string
		others := o
		others.only = ""
		for _, k := range others.kinds() {
			names = append(names, k.name)
		}
		return nil, fmt.Errorf("there is no trouble called %q: expected one of %q", o.only, names)
	}
	f := &fleet{
		o: o, r: r, random: rand.New(rand.NewPCG(o.seed, 9)), all: make([]*member, o.nodes+1),
		drops: make(map[*testenv.Process]int),
	}
	f.net.seed(o.seed)
	f.net.place = f.placeOf
	f.net.failed = func(err error) { r.fault("the network: %v", err) }
	if o.wired {
		var err error
		if f.net.wiring, err = newWiring(); err != nil {
			return nil, err
		}
	}
	for i := range f.all {
		port, err := o.ports.Free()
		if err != nil {
			return nil, err
		}
		m := &member{place: i, process: process{
			o: o, dir: filepath.Join(dir, fmt.Sprint(i)), quiet: true,
			membership: &nodetest.Member{Port: port, Insecure: o.wired},
		}}
		m.lines = "admin_listener 0 " + m.socket()
		f.all[i] = m
		if o.wired {
			err = f.plug(m)
		} else {
			m.membership.Advertised, err = f.net.gate(i, m.membership.Address())
		}
		if err != nil {
			return nil, err
		}
	}
	return f, nil
}

// plug gives a machine a new network namespace.
func (f *fleet) plug(m *member) (err error) {
	m.host = hostOf(m.place)
	m.membership.Host = m.host
	m.membership.Advertised = fmt.Sprint(m.host, ":", m.membership.Port)
	m.enter, err = f.net.wiring.plug(m.place)
	return err
}

// gate returns the address where the other machines reach this one.
func (m *member) gate() string { return m.membership.Address() }

func (m *member) identity() string { return filepath.Join(m.data(), "cluster", "machine.json") }

// placeOf implements network.place.
func (f *fleet) placeOf(hello []byte) int {
	var from, known struct {
		Machine string `json:"machine"`
	}
	if json.Unmarshal(hello, &from) != nil {
		return -1
	}
	for _, m := range f.all {
		data, err := os.ReadFile(m.identity())
		if err == nil && json.Unmarshal(data, &known) == nil && known.Machine == from.Machine {
			return m.place
		}
	}
	return -1
}

// members returns the machines of the cluster, in any order.
func (f *fleet) members() (all []*member) {
	for _, i := range f.random.Perm(len(f.all)) {
		if f.all[i].in {
			all = append(all, f.all[i])
		}
	}
	return all
}

// boot starts machines. One that is new joins the others.
func (f *fleet) boot(all ...*member) error {
	errc := make(chan error, len(all))
	for _, m := range all {
		m.membership.Seeds = nil
		for _, other := range f.members() {
			if other != m {
				m.membership.Seeds = append(m.membership.Seeds, other.gate())
			}
		}
		m.in = true
		go func() {
			err := m.boot()
			if err != nil {
				err = fmt.Errorf("machine %d: %w", m.place, err)
			}
			errc <- err
		}()
	}
	var errs []error
	for range all {
		errs = append(errs, <-errc)
	}
	return errors.Join(errs...)
}

func (m *member) socket() string { return filepath.Join(m.dir, "admin") }

// start implements target. It starts the cluster, or those machines that do not run.
func (f *fleet) start(w *world) error {
	if f.w == nil {
		f.w = w
		w.apart = f.net.apart
		w.join(3)
		for _, m := range f.all[:f.o.nodes] { // the first one begins the cluster
			if err := f.boot(m); err != nil {
				return err
			}
		}
		if err := f.whole(); err != nil {
			return err
		}
		for i := range 5 {
			w.enter(&rival{id: fmt.Sprint("rival", i)}, uint64(100+i))
		}
		if f.o.full {
			w.bequeath()
		}
	}
	f.open()
	return nil
}

// open tells the clients where the machines are.
func (f *fleet) open() {
	var all []string
	for _, m := range f.members() {
		all = append(all, m.address())
	}
	f.w.openAll(all, all)
}

// errGivenUp ends a run after a fault.
var errGivenUp = errors.New("the run cannot go on after this fault")

// crash implements target. It makes trouble, ends it, and waits until the clients are served again.
func (f *fleet) crash(*world) error {
	if len(f.deck) == 0 {
		f.deck = f.o.kinds()
		f.random.Shuffle(len(f.deck), func(i, j int) {
			f.deck[i], f.deck[j] = f.deck[j], f.deck[i]
		})
	}
	next := f.deck[0]
	f.deck = f.deck[1:]
	if f.o.verbose {
		fmt.Println(time.Now().Format(time.TimeOnly), next.name)
	}
	f.r.begin()
	err := next.happen(f)
	f.net.heal()
	if err == nil {
		err = f.recovers()
	}
	if err == nil && f.o.full {
		f.countDrops()
	}
	f.r.over(next.name)
	if err != nil {
		f.r.fault("%s: %v", next.name, err)
		return errGivenUp
	}
	return nil
}

// recovers checks that nothing is left of a trouble.
func (f *fleet) recovers() error {
	for _, m := range f.members() {
		if !m.runs() {
			return fmt.Errorf("machine %d has ended by itself: %w", m.place, m.life.Wait())
		}
	}
	if !f.w.serves() {
		return errors.New("some clients get no answer for a minute after it")
	}
	return nil
}

// end implements target.
func (f *fleet) end(w *world) error {
	w.shut()
	if f.o.full {
		f.r.settle(f.countDrops())
	}
	var stopping sync.WaitGroup
	for _, m := range f.members() {
		stopping.Go(func() {
			if err := m.stop(); err != nil {
				f.r.fault("machine %d: %v", m.place, err)
			}
		})
	}
	stopping.Wait()
	return nil
}

// close kills what is left after a run that could not go on.
func (f *fleet) close() {
	for _, m := range f.all {
		if m.runs() {
			_ = m.kill()
		}
	}
	f.net.close()
}

// node is what a machine tells operators about one of the cluster.
type node struct {
	ID       string
	Address  string
	State    string
	Sessions int
	Copies   int
	Started  time.Time
}

// ask sends a request to the operators' side of any machine.
func (f *fleet) ask(method, path string, body, answer any) (err error) {
	for _, m := range f.members() {
		var c *client.Client
		if c, err = client.New(client.Options{Socket: m.socket()}); err != nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		err = c.Do(ctx, method, path, nil, body, answer)
		cancel()
		if err == nil {
			return nil
		}
	}
	return err
}

// nodes returns what one machine knows of all.
func (f *fleet) nodes() []node {
	var all struct{ Items []node }
	if f.ask(http.MethodGet, "/nodes", nil, &all) != nil {
		return nil
	}
	return all.Items
}

// nodeOf returns what the others know of a machine.
func (f *fleet) nodeOf(m *member) (found node) {
	await(func() bool {
		for _, n := range f.nodes() {
			if n.Address == m.gate() {
				found = n
			}
		}
		return found.ID != ""
	})
	return found
}

// whole waits until all machines have their data, so that a disk may be lost.
func (f *fleet) whole() error {
	var all []node
	if !await(func() bool {
		all = f.nodes()
		copies := 0
		for _, n := range all {
			if n.State != "running" {
				return false
			}
			copies += n.Copies
		}
		lacks := 100*f.o.nodes - copies
		// with more machines than copies, the percentages are rounded
		return len(all) == len(f.members()) &&
			(lacks <= 0 || lacks <= len(all)/2 && len(all) > f.o.nodes)
	}) {
		return fmt.Errorf("not all machines have their data after a minute: %+v", all)
	}
	return nil
}
