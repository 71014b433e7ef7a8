package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// A fleet has three to six members. One more place is for a machine that comes while another one
// goes.
const places = 6 + 1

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

	// The rest is for -operations.
	presence  *presence
	accessKey *accessKey
	hanging   atomic.Bool // a disk is frozen, or the cluster has not recovered from that yet
}

// member is a machine of a cluster, or a place for one.
type member struct {
	process
	place int
	in    bool // the machine belongs to the cluster, and should run

	zone        string        // empty: it has none
	awsPort     int           // of its listener for AWS's API; 0: it has none
	clockOffset time.Duration // by which its clock is ahead
}

func newFleet(o options, r *report, dir string) (*fleet, error) {
	if err := o.checkLayout(); err != nil {
		return nil, err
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
		m, err := f.newMember(i, filepath.Join(dir, fmt.Sprint(i)))
		if err != nil {
			return nil, err
		}
		f.all[i] = m
	}
	return f, nil
}

// newMember prepares a place, with a folder for its files.
func (f *fleet) newMember(place int, dir string) (m *member, err error) {
	m = &member{place: place, process: process{
		o: f.o, dir: dir, quiet: true, membership: &nodetest.Member{Insecure: f.o.wired},
	}}
	if f.o.zones > 0 {
		m.zone = fmt.Sprint("zone", place%f.o.zones)
	}
	if f.o.operations {
		if m.awsPort, err = f.o.ports.Free(); err != nil {
			return nil, err
		}
	}
	if f.o.volumes {
		if m.volume, err = newVolume(filepath.Join(dir, "volume")); err != nil {
			return nil, err
		}
	}
	if f.o.wired {
		if err := f.plug(m); err != nil {
			return nil, err
		}
	}
	return m, f.assignAddress(m)
}

// assignAddress gives a machine a new address for the other machines.
func (f *fleet) assignAddress(m *member) (err error) {
	if m.membership.Port, err = f.o.ports.Free(); err != nil {
		return err
	}
	m.membership.Advertised = ""
	own := m.membership.Address()
	if f.o.wired {
		m.membership.Advertised = own
		return nil
	}
	m.membership.Advertised, err = f.net.gate(m.place, own)
	return err
}

// ownLines returns the lines of the configuration that a single broker does not have.
func (m *member) ownLines() string {
	lines := []string{"admin_listener 0 " + m.socket(), "flow_file " + m.flowFile()}
	if m.zone != "" {
		lines = append(lines, "cluster_zone "+m.zone)
	}
	if m.o.replicas > 0 {
		lines = append(lines, fmt.Sprint("cluster_replicas ", m.o.replicas))
	}
	if m.o.operations {
		lines = append(lines, "presence true", "things true",
			fmt.Sprint("listener ", m.awsPort, " ", m.ip()), "protocol aws_api")
	}
	return strings.Join(lines, "\n")
}

// plug gives a machine a new network namespace.
func (f *fleet) plug(m *member) (err error) {
	m.host = hostOf(m.place)
	m.membership.Host = m.host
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
		if err := m.writeFlowFile(); err != nil {
			return err
		}
		m.membership.Seeds = nil
		for _, other := range f.members() {
			if other != m {
				m.membership.Seeds = append(m.membership.Seeds, other.gate())
			}
		}
		m.in, m.lines = true, m.ownLines()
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
		w.apart = func() bool { return f.net.apart() || f.hanging.Load() }
		w.join(3)
		w.addFeedReaders()
		for _, m := range f.all[:f.o.nodes] { // the first one begins the cluster
			if err := f.boot(m); err != nil {
				return err
			}
			if f.o.operations && f.accessKey == nil { // so that no other machine has used it
				if err := f.createAccessKey(); err != nil {
					return err
				}
			}
		}
		if err := f.whole(); err != nil {
			return err
		}
		if err := f.awaitQueue(); err != nil {
			return err
		}
		for i := range 5 {
			w.enter(&rival{id: fmt.Sprint("rival", i)}, uint64(100+i))
		}
		if f.o.full {
			w.bequeath()
		}
		if f.o.operations {
			f.presence = newPresence(w)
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
		f.deck = f.o.newDeck(f.random)
	}
	next := f.deck[0]
	f.deck = f.deck[1:]
	if f.o.verbose {
		fmt.Println(time.Now().Format(time.TimeOnly), next.name)
	}
	err := f.presence.connectDevices()
	f.r.begin()
	if err == nil {
		err = next.happen(f)
	}
	f.net.heal()
	if err == nil {
		err = f.recovers()
	}
	f.hanging.Store(false)
	if err == nil && f.o.operations {
		err = errors.Join(f.presence.disconnectDevices(), f.checkKeyFiles())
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
	if f.o.operations {
		f.useAccessKey()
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
		if m.volume != nil {
			m.volume.unmount()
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
	Moving   int
	Started  time.Time
	Cluster  *struct{ Problems []string } // only of the machine that answers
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

// copies returns how many replicas each session has.
func (o *options) copies() int {
	if o.nodes >= 5 {
		return cmp.Or(o.replicas, 5)
	}
	return 3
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
		lacks := 100*f.o.copies() - copies
		// with more machines than copies, the percentages are rounded
		return len(all) == len(f.members()) &&
			(lacks <= 0 || lacks <= len(all)/2 && len(all) > f.o.copies())
	}) {
		return fmt.Errorf("not all machines have their data after a minute: %+v", all)
	}
	return nil
}
