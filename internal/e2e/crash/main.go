// Command crash kills a broker again and again while clients use it. It then checks that nothing
// that the broker had acknowledged is lost, duplicated, reordered or stale.
//
//	go run ./internal/e2e/crash -rounds 100            # kill -9 of the real command
//	go run ./internal/e2e/crash -rounds 100 -power     # a power cut loses what was not synced
//	go run ./internal/e2e/crash -rounds 100 -scarce    # a full disk, or no file descriptors
//	go run ./internal/e2e/crash -cluster -time 5m      # trouble of all kinds for a cluster
//	go run ./internal/e2e/crash -cluster -full -namespaces -nodes 5
//	go run ./internal/e2e/crash -cluster -operations -nodes 6 -zones 3 -replicas 3
//	go run ./internal/e2e/crash -cluster -only 'a disk hangs' -only 'addresses change'
//
// The clients are simple, but follow the specification:
//
//   - Publishers number their messages, and send again what was not acknowledged.
//   - Subscribers know which message must come next.
//   - One client changes retained messages.
//   - One client changes its subscriptions.
//   - One client starts a session and removes it again, in turns.
//   - In a cluster, some connect by way of all machines at the same time.
//   - In a cluster, some read a stream at QoS 2, and some are the workers of a queue.
//   - With -full, some subscribe with clean sessions, and some have wills.
//   - With -operations, some watch the presence of others, and one has an access key.
//
// The command prints each fault when it finds it. The exit status is 1 if there was a fault, and 2
// if the test could not run.
package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

type options struct {
	rounds  int
	seed    uint64
	power   bool
	relay   bool
	bridge  bool
	cluster bool
	scarce  bool
	clocks  bool
	full    bool
	wired   bool // see wiring
	nodes   int  // 0: three
	zones   int  // 0: the nodes have none
	jumps   bool
	only    []string // the names of the kinds of trouble; empty: all
	verbose bool
	length  time.Duration
	unio    string
	sync    string
	round   time.Duration
	logs    bool           // keep the logs of the brokers after a fault
	ports   *testenv.Ports // set by run; they stay reserved while a broker is down

	operations bool // see operations.go
	volumes    bool // each node has a file system of its own: see volume.go
	replicas   int  // cluster_replicas; 0: the broker's default
	// expected matches the fault that a test provokes on purpose; it may be nil
	expected *regexp.Regexp
}

func main() {
	o := options{logs: true}
	seed, err := testenv.NewSeed()
	if err != nil {
		fmt.Fprintln(os.Stderr, "crash:", err)
		os.Exit(2)
	}
	flag.IntVar(&o.rounds, "rounds", 20, "how often the broker is killed; with -cluster 0: "+
		"as often as there are kinds of trouble")
	flag.Uint64Var(&o.seed, "seed", seed,
		"of all that is random; the default is $"+testenv.SeedVariable+", or a new one")
	seeds := flag.Int("seeds", 1, "how many runs, with one seed after the other")
	flag.BoolVar(&o.power, "power", false, "cut the power instead of killing the process")
	flag.BoolVar(&o.relay, "relay", false,
		"with -power: a consumer in the broker publishes each message again")
	flag.BoolVar(&o.bridge, "bridge", false, "two brokers, and a bridge between them")
	flag.BoolVar(&o.cluster, "cluster", false, "a cluster, with trouble of all kinds")
	flag.BoolVar(&o.scarce, "scarce", false, "fill a small volume, and exhaust file descriptors; "+
		"needs Linux, and root or user namespaces")
	flag.BoolVar(&o.clocks, "clocks", false,
		"with -cluster: the command was built by tools/clock.sh, so clocks can differ")
	flag.IntVar(&o.nodes, "nodes", 3, "with -cluster: 3 to 6 machines")
	flag.IntVar(&o.zones, "zones", 0, "with -cluster: the number of zones, at least 3")
	flag.IntVar(&o.replicas, "replicas", 0, "with -cluster: cluster_replicas, 3 or 5. With 3, a "+
		"zone of two machines can be lost only if the replicas are placed by zones")
	flag.BoolVar(&o.operations, "operations", false, "with -cluster: begin with a hung disk, new "+
		"addresses, an emptied volume, an even split and a lost zone, as far as -nodes and -zones "+
		"allow them, and check presence and access keys; a hung disk needs Linux and root")
	flag.BoolVar(&o.full, "full", false, "with -cluster: default limits, clean sessions, wills, "+
		"and more and longer trouble")
	flag.BoolVar(&o.wired, "namespaces", false, "with -cluster: a network namespace for each "+
		"machine, and cuts by nft, if the system allows that")
	flag.BoolVar(&o.jumps, "jumps", false, "the clock of the broker jumps in each round")
	flag.Func("only", "with -cluster: a kind of trouble, such as '"+kinds[0].name+"'; repeat it "+
		"for several. '"+brokenPromise+"' breaks a promise on purpose", o.choose)
	flag.BoolVar(&o.verbose, "v", false, "with -cluster or -scarce: say which trouble begins")
	flag.DurationVar(&o.length, "time", 0, "the length of a run, if that is longer than -rounds")
	flag.StringVar(&o.unio, "unio", "bin/unio", "the command")
	flag.StringVar(&o.sync, "sync", "always", "persistence_sync; off: without persistence")
	flag.DurationVar(&o.round, "round", 400*time.Millisecond, "the longest life of a broker")
	flag.Parse()
	if o.wired {
		err := canWire()
		if err == nil {
			err = isolate(true)
		}
		if o.wired = err == nil; err != nil {
			fmt.Println("proxies cut the network, and no machine loses its power:", err)
		}
	}
	if o.operations && !o.scarce {
		err := canFreeze()
		if err != nil {
			fmt.Println("no disk hangs:", err)
		}
		o.volumes = err == nil
	}
	if o.scarce {
		if err := isolate(false); err != nil {
			fmt.Fprintln(os.Stderr, "crash:", err)
			os.Exit(2)
		}
	}
	for range *seeds {
		r, err := run(o)
		if err != nil {
			fmt.Fprintln(os.Stderr, "crash:", err)
			os.Exit(2)
		}
		fmt.Println(r)
		if len(r.faults) > 0 {
			os.Exit(1)
		}
		o.seed++
		if *seeds > 1 {
			fmt.Println("next seed:", o.seed)
		}
	}
}

// run runs all rounds. Each round ends with a crash of the broker.
func run(o options) (*report, error) {
	dir, err := os.MkdirTemp("", "crash")
	if err != nil {
		return nil, err
	}
	o.ports = new(testenv.Ports)
	defer o.ports.Release()
	o.nodes = cmp.Or(o.nodes, 3)
	r := newReport(o.seed)
	r.accounts = o.full
	defer func() { clean(dir, o.logs && len(r.faults) > 0) }()
	random := rand.New(rand.NewPCG(o.seed, 0))
	var t target = &process{o: o, dir: dir}
	prefix := ""
	if o.scarce {
		unmount, err := mountAll(o, dir)
		if err != nil {
			return nil, err
		}
		defer unmount()
	}
	switch {
	case o.scarce && !o.cluster:
		t = newCramped(o, dir)
	case o.bridge && o.power:
		t = newPair(o)
	case o.cluster:
		f, err := newFleet(o, r, dir)
		if err != nil {
			return nil, err
		}
		defer f.close()
		t = f
		if o.rounds == 0 {
			o.rounds = len(o.kinds())
		}
		first, _ := splitOffOperations(o.kinds())
		o.rounds = max(o.rounds, len(first))
	case o.bridge:
		c, err := newCouple(o, dir)
		if err != nil {
			return nil, err
		}
		defer c.net.Close()
		t = c
	case o.jumps:
		t = newJumping(o, dir)
	case o.relay:
		t, prefix = newMachine(o), relayPrefix
	case o.power:
		t = newMachine(o)
	}
	w := newWorld(r, o.seed, prefix)
	if o.scarce {
		w.scarce, w.rest = true, 50*time.Millisecond
	}
	if o.cluster {
		w.cluster, w.limited, w.rest = true, o.full, 300*time.Millisecond
	}
	defer w.stop()
	end := time.Now().Add(o.length)
	for n := 0; n < o.rounds || time.Now().Before(end); n++ {
		if err := t.start(w); err != nil {
			return nil, err
		}
		// On a slow machine, all rounds could otherwise be over before the first message.
		if n == 0 && !holdsWithin(patience, func() bool { return r.deliveries() > 0 }) {
			return nil, errors.Join(errors.New("the clients do not begin"), t.end(w))
		}
		time.Sleep(time.Duration(random.Int64N(int64(o.round))) + 10*time.Millisecond)
		if err := t.crash(w); errors.Is(err, errGivenUp) {
			return r, nil
		} else if err != nil {
			return nil, err
		}
		r.count(&r.rounds)
	}
	if err := t.start(w); err != nil {
		return nil, err
	}
	w.drain(o.expected)
	return r, t.end(w)
}

// clean removes the files of a run, but perhaps not the logs.
func clean(dir string, logs bool) {
	if !logs {
		_ = os.RemoveAll(dir)
		return
	}
	for _, pattern := range []string{"data", "*/data"} {
		all, _ := filepath.Glob(filepath.Join(dir, pattern)) // the pattern is a valid one
		for _, data := range all {
			_ = os.RemoveAll(data)
		}
	}
	fmt.Println("the logs of the brokers are in", dir)
}
