package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/cli/bench"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// fleet is some brokers.
type fleet struct {
	dir     string
	all     []*machine
	cluster nodetest.Cluster
	ports   testenv.Ports
}

type machine struct {
	*testenv.Process
	door    string // of its listener
	address string // where the other machines reach it
}

// withFleet calls fn with a fleet without brokers, and ends those that fn has started.
func withFleet(fn func(*fleet) error) error {
	dir, err := os.MkdirTemp("", "cluster")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	fl := &fleet{dir: dir}
	defer fl.ports.Release()
	defer fl.cluster.Release()
	err = fl.cluster.CreateSecret(dir)
	if err == nil {
		err = fn(fl)
	}
	for _, m := range fl.all {
		m.Kill()
	}
	return err
}

func (fl *fleet) folder(n int) string { return filepath.Join(fl.dir, strconv.Itoa(n)) }

// join starts one more machine of the cluster.
func (fl *fleet) join(lines string) error {
	member, err := fl.cluster.NewMember()
	if err != nil {
		return err
	}
	return fl.start(member, lines)
}

// start starts one more broker, and waits until it serves clients. Without a member it is in no
// cluster.
func (fl *fleet) start(member *nodetest.Member, lines string) error {
	port, err := fl.ports.Free()
	if err != nil {
		return err
	}
	dir := fl.folder(len(fl.all))
	conf := nodetest.Config{
		Dir: dir, DataDir: dir, Port: port, AdminSocket: filepath.Join(dir, "admin"),
		Member: member,
		Lines: []string{
			"allow_anonymous true", "set_tcp_nodelay true", "max_queued_messages 0",
			"connection_messages false", lines,
		},
	}
	if err := conf.WriteFile(); err != nil {
		return err
	}
	cmd := exec.Command(*unio, "-c", conf.File())
	cmd.Env = append(os.Environ(), "GODEBUG=gctrace=1")
	p, err := nodetest.Launch(cmd, 3*time.Minute) // a large store takes long to open
	if err != nil {
		return err
	}
	m := &machine{Process: p, door: conf.Address()}
	if member != nil {
		m.address = member.Address()
	}
	fl.all = append(fl.all, m)
	return nil
}

var collection = regexp.MustCompile(`->\d+->(\d+) MB`)

// live returns the bytes of the heap that the next collection of garbage leaves. Go makes one every
// two minutes.
func (m *machine) live() float64 {
	all := collection.FindAllStringSubmatch(m.Text(), -1)
	before := len(all)
	if !await(func() bool {
		all = collection.FindAllStringSubmatch(m.Text(), -1)
		return len(all) > before
	}) {
		return math.NaN()
	}
	mb, _ := strconv.ParseFloat(all[len(all)-1][1], 64) // they are digits
	return mb * (1 << 20)
}

// live returns the mean of machine.live, once the nodes have loaded and dropped their shards.
func (fl *fleet) live() (mean float64) {
	time.Sleep(10 * time.Second)
	each := make(chan float64)
	for _, m := range fl.all {
		go func() { each <- m.live() }()
	}
	for range fl.all {
		mean += <-each / float64(len(fl.all))
	}
	return mean
}

func (m *machine) resident() float64 {
	n, _ := bench.ResidentBytes(m.Cmd.Process.Pid) // if it has ended, the next load fails
	return float64(n)
}

func (fl *fleet) cpu() (sum time.Duration) {
	for _, d := range fl.cpus() {
		sum += d
	}
	return sum
}

// cpus returns the CPU time of each machine so far.
func (fl *fleet) cpus() []time.Duration {
	all := make([]time.Duration, len(fl.all))
	for i, m := range fl.all {
		all[i], _ = bench.CPUTime(m.Cmd.Process.Pid) // as above
	}
	return all
}

// microsEach returns the CPU time of each machine for one of the pieces of some work. It leaves out
// what the machine needs while it is idle.
func (fl *fleet) microsEach(pieces int, work func() error) ([]float64, error) {
	const idle = 3 * time.Second
	first := fl.cpus()
	time.Sleep(idle)
	before, began := fl.cpus(), time.Now()
	if err := work(); err != nil {
		return nil, err
	}
	after, idleShare := fl.cpus(), float64(time.Since(began))/float64(idle)
	each := make([]float64, len(fl.all))
	for i := range each {
		used := float64(after[i]-before[i]) - idleShare*float64(before[i]-first[i])
		each[i] = used / float64(time.Microsecond) / float64(pieces)
	}
	return each, nil
}

func await(done func() bool) bool {
	for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// complete waits until a machine has all data.
func (fl *fleet) complete(n int) error {
	type node struct {
		Address string
		Copies  int
	}
	c, err := client.New(client.Options{Socket: filepath.Join(fl.folder(0), "admin")})
	if err != nil {
		return err
	}
	var all struct{ Items []node }
	if !await(func() bool {
		return c.Do(context.Background(), http.MethodGet, "/nodes", nil, nil, &all) == nil &&
			n < len(fl.all) && slices.Contains(all.Items, node{fl.all[n].address, 100})
	}) {
		return fmt.Errorf("a machine does not get all data: %v", all)
	}
	return nil
}

// balance waits until no session moves any more.
func (fl *fleet) balance() error {
	_, err := run("cluster", "rebalance", "-c", filepath.Join(fl.folder(0), "unio.conf"))
	time.Sleep(3 * time.Second) // for the new owners to load them
	return err
}

// load runs a load against the first node, and returns its first phase.
func (fl *fleet) load(o bench.Options) (*bench.Phase, error) {
	o.Broker, o.Size, o.PID = fl.all[0].door, 64, fl.all[0].Cmd.Process.Pid
	for _, m := range fl.all[1:] {
		o.OtherPIDs = append(o.OtherPIDs, m.Cmd.Process.Pid)
	}
	r, err := bench.Run(context.Background(), o, nil)
	if err != nil {
		return nil, err
	}
	if why := r.Failure(); why != "" {
		return nil, errors.New(why)
	}
	return &r.Phases[0], nil
}

func run(args ...string) ([]byte, error) {
	out, err := exec.Command(*unio, args...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("unio %v: %s", args, exit.Stderr)
	}
	return out, err
}

// fill makes the store of a broker, and returns the bytes of its texts and payloads.
func fill(dir string, sessions int) (size int, err error) {
	c := &disk.Content{Sessions: make([]disk.Session, sessions)}
	for i := range c.Sessions {
		s := &c.Sessions[i]
		s.ClientID, s.Expiry = fmt.Sprintf("device-%08d", i), store.ExpiryNever
		m := &store.Message{Topic: "fleet/" + s.ClientID + "/command", Payload: make([]byte, 1227)}
		_, _ = rand.Read(m.Payload) // so that nothing compresses it; Read never fails
		s.Subscriptions = []store.Subscription{{Filter: m.Topic, Options: 1}}
		s.Queue = []store.Delivery{{QoS: 1, Message: m}}
		state := &store.Message{
			Topic: "fleet/" + s.ClientID + "/state", Payload: m.Payload[:64], QoS: 1, Retain: true,
		}
		c.Retained = append(c.Retained, state)
		size += len(s.ClientID) + 2*len(m.Topic) + len(m.Payload) + int(state.Size())
	}
	// in the order of the keys, Pebble has less to rewrite
	slices.SortFunc(c.Sessions, func(a, b disk.Session) int {
		return int(store.ShardOf(a.ClientID)) - int(store.ShardOf(b.ClientID))
	})
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return 0, err
	}
	return size, disk.Import(filepath.Join(dir, "mosquitto.db.unio"), c, disk.NewFolder{})
}
