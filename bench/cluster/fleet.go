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
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// fleet is some brokers.
type fleet struct {
	dir   string
	all   []*machine
	seed  string // where other machines reach the first one
	ports testenv.Ports
}

type machine struct {
	*testenv.Process
	dir     string
	door    string // of its listener
	address string // of its cluster_listener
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
	err = os.WriteFile(filepath.Join(dir, "secret"), []byte(rand.Text()+rand.Text()), 0o600)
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
	port, err := fl.ports.Free()
	if err != nil {
		return err
	}
	address := fmt.Sprint("127.0.0.1:", port)
	if fl.seed == "" {
		fl.seed = address
	}
	err = fl.start(fmt.Sprintf("cluster_name bench\ncluster_listener %d 127.0.0.1\n"+
		"cluster_seed %s\ncluster_secret_file %s/secret\n%s",
		port, fl.seed, fl.dir, lines))
	if err == nil {
		fl.all[len(fl.all)-1].address = address
	}
	return err
}

// start starts one more broker, and waits until it serves clients.
func (fl *fleet) start(lines string) error {
	port, err := fl.ports.Free()
	if err != nil {
		return err
	}
	dir := fl.folder(len(fl.all))
	conf := filepath.Join(dir, "unio.conf")
	err = errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(conf, fmt.Appendf(nil,
		"listener %d 127.0.0.1\nallow_anonymous true\nset_tcp_nodelay true\npersistence true\n"+
			"persistence_location %s/\nmax_queued_messages 0\nuser root\nconnection_messages false\n"+
			"%sadmin_listener 0 %[2]s/admin\n", port, dir, lines), 0o600))
	if err != nil {
		return err
	}
	cmd := exec.Command(*unio, "-c", conf)
	cmd.Env = append(os.Environ(), "GODEBUG=gctrace=1")
	p, err := testenv.Launch(cmd)
	if err != nil {
		return err
	}
	fl.all = append(fl.all, &machine{Process: p, dir: dir, door: fmt.Sprint("127.0.0.1:", port)})
	p.Timeout = 3 * time.Minute // a large store takes long to open
	_, err = p.Find(" running$")
	return err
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
	for _, m := range fl.all {
		d, _ := bench.CPUTime(m.Cmd.Process.Pid) // as above
		sum += d
	}
	return sum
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
