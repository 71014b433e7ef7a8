// Command cluster measures clusters beside a single broker and NATS, all on this machine. It
// prints a page in Markdown. It needs Linux, and 8 GB each of memory and of disk space.
//
//	make build && go run ./bench/cluster > docs/benchmarks/cluster.md
package main

import (
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

var (
	unio     = flag.String("unio", "bin/unio", "the command")
	sessions = flag.Int("sessions", 1_000_000, "stored sessions; 0: none")
	length   = flag.Duration("for", 2*time.Second, "how long each load is measured")
	rounds   = flag.Int("rounds", 3, "how often each load is measured")

	onlyRows, onlyColumns  regexp.Regexp
	stormNodes, stormSizes = numbers{1, 3, 5, 9}, numbers{6000, 18000}
)

// numbers is a flag with a list of them.
type numbers []int

// String implements flag.Value.
func (all *numbers) String() string { return strings.Trim(fmt.Sprint(*all), "[]") }

// Set implements flag.Value.
func (all *numbers) Set(text string) error {
	*all = nil
	for field := range strings.FieldsSeq(text) {
		n, err := strconv.Atoi(field)
		if err != nil || n <= 0 {
			return fmt.Errorf("%q is not a positive number", field)
		}
		*all = append(*all, n)
	}
	return nil
}

// figures are those from which the costs of a larger cluster follow.
type figures struct {
	micros     map[cell]float64
	three, six float64 // bytes of a node for each device
}

type cell struct{ row, column string }

func main() {
	all := regexp.MustCompile("")
	flag.TextVar(&onlyRows, "rows", all, "measure only the rows that match this `REGEXP`")
	flag.TextVar(&onlyColumns, "columns", all, "the same `REGEXP` for columns")
	flag.Var(&stormNodes, "nodes", "connect devices to clusters of these `SIZES`, with blanks")
	flag.Var(&stormSizes, "devices", "connect these `NUMBERS` of devices; empty: none")
	flag.Parse()
	fmt.Printf("# What a cluster costs\n\nWritten by `go run ./bench/cluster` on %s. All nodes and "+
		"the load share %d cores\nand one disk, so CPU times say more than rates.\n",
		time.Now().Format("2 January 2006"), runtime.NumCPU())
	f := figures{micros: make(map[cell]float64)}
	err := f.table()
	if err == nil && len(stormSizes) > 0 {
		err = storms(stormNodes, stormSizes)
	}
	if err == nil && *sessions > 0 {
		if err = errors.Join(withFleet(idle), withFleet(f.growth)); err == nil {
			f.twenty()
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// idle measures a cluster without clients.
func idle(fl *fleet) error {
	if err := errors.Join(fl.join(""), fl.join(""), fl.join(""), fl.balance()); err != nil {
		return err
	}
	const period = 10 * time.Second
	percents := make(samples, 5)
	for i := range percents {
		before := fl.cpu()
		time.Sleep(period)
		percents[i] = 100 * float64(fl.cpu()-before) / float64(period)
	}
	fmt.Printf("\nThree idle nodes need %s %% of a core together, in %d periods of %v, and %.0f MB "+
		"each.\n", percents, len(percents), period, fl.all[1].resident()/1e6)
	return nil
}

// growth lets machines join one that has many sessions.
func (f *figures) growth(fl *fleet) error {
	size, err := fill(fl.folder(0), *sessions)
	if err != nil {
		return err
	}
	join := func() error { return fl.join("cluster_replicas 3\n") }
	if err := join(); err != nil {
		return err
	}
	one, began := fl.live(), time.Now()
	if err := errors.Join(join(), fl.complete(1)); err != nil {
		return err
	}
	took := time.Since(began)
	if err := fl.balance(); err != nil {
		return err
	}
	two := fl.live()
	calm := bench.Options{Scenario: bench.OneToOne, QoS: 1, Stored: true, Rate: 1000, For: *length}
	before, err := fl.load(calm)
	if err != nil {
		return err
	}
	joined := make(chan error, 1)
	go func() { joined <- join() }()
	calm.For = 8 * time.Second // sessions move after 10 seconds
	during, err := fl.load(calm)
	if err := errors.Join(err, <-joined, fl.balance()); err != nil {
		return err
	}
	three := fl.live()
	for range 3 {
		if err := errors.Join(join(), fl.balance()); err != nil {
			return err
		}
	}
	six := fl.live()
	f.three, f.six = three/float64(*sessions), six/float64(*sessions)
	fmt.Printf("\n## %d devices\n\nEach has a session with its own filter and a queued message, "+
		"and a retained message of 64 bytes:\n%.2f GB in total. None is connected. The figures are from one run.\n\n"+
		"| | |\n|---|--:|\n| time for a new node to copy all data | %.1f s |\n"+
		"| p99 at QoS 1, 1000 messages/s | %.1f ms |\n| the same during the copy | %.1f ms |\n"+
		"| mean live heap with 1, 2, 3 and 6 nodes | %.0f, %.0f, %.0f and %.0f MB |\n",
		*sessions, float64(size)/1e9, took.Seconds(), before.Latency.P99/1000,
		during.Latency.P99/1000, one/1e6, two/1e6, three/1e6, six/1e6)
	return nil
}

// twenty computes what a large cluster would need.
func (f *figures) twenty() {
	const nodes, busyCores, devices = 20, 2, 10e6
	extrapolate := func(three, six float64) float64 { return six + max(six-three, 0)/3*(nodes-6) }
	fmt.Printf("\n## %d nodes, extrapolated\n\nThese are not measurements. They assume three "+
		"replicas, %d busy cores per node, and that each further\nnode adds to the cluster's "+
		"total cost what the fourth to the sixth did."+
		"\n\n| | |\n|---|--:|\n| live heap per node for 10 million "+
		"such devices; Go may need twice that | %.1f GB |\n", nodes, busyCores,
		extrapolate(3*f.three, 6*f.six)*devices/nodes/1e9)
	first, least := "", math.Inf(1)
	for _, name := range []string{storedRow, retainedRow, connectRow} {
		three, six := f.micros[cell{name, threeNodes}], f.micros[cell{name, sixNodes}]
		if three == 0 || six == 0 {
			return // they were not measured
		}
		rate := nodes * busyCores * 1e6 / extrapolate(three, six)
		if fmt.Printf("| %s | %.0f,000 a second |\n", name, rate/1000); rate < least {
			first, least = name, rate
		}
	}
	fmt.Printf("\nThe first limit is the row %q: once for each device takes %.0f minutes.\n"+
		"Subscriptions and retained messages are announced to every node.\n",
		first, devices/least/60)
}
