// Command cluster measures clusters beside a single broker and NATS, all on this machine. It
// prints a page in Markdown. It needs Linux, and 8 GB each of memory and of disk space.
//
//	make build && go run ./bench/cluster > docs/benchmarks/cluster.md
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

var (
	unio     = flag.String("unio", "bin/unio", "the command")
	sessions = flag.Int("sessions", 1_000_000, "stored sessions; 0: measure only the first table")
	length   = flag.Duration("for", 2*time.Second, "how long each load is measured")
	rounds   = flag.Int("rounds", 3, "how often each load is measured")

	onlyRows, onlyColumns regexp.Regexp
)

// figures are those from which the costs of a larger cluster follow.
type figures struct {
	micros             float64 // CPU time of six nodes for a stored message
	empty              float64 // bytes of a machine without sessions
	route, copy, owned float64 // bytes for a session
}

func main() {
	all := regexp.MustCompile("")
	flag.TextVar(&onlyRows, "rows", all, "measure only the rows that match this `REGEXP`")
	flag.TextVar(&onlyColumns, "columns", all, "the same `REGEXP` for columns")
	flag.Parse()
	fmt.Printf("# What a cluster costs\n\nWritten by `go run ./bench/cluster` on %s. All nodes and "+
		"the load share %d cores\nand one disk, so CPU times say more than rates.\n",
		time.Now().Format("2 January 2006"), runtime.NumCPU())
	var f figures
	err := f.table()
	if err == nil && *sessions > 0 {
		if err = errors.Join(withFleet(f.idle), withFleet(f.growth)); err == nil {
			f.twenty()
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cluster:", err)
		os.Exit(1)
	}
}

// idle measures a cluster without clients.
func (f *figures) idle(fl *fleet) error {
	if err := errors.Join(fl.join(""), fl.join(""), fl.join(""), fl.balance()); err != nil {
		return err
	}
	const idle = 10 * time.Second
	before := fl.cpu()
	time.Sleep(idle)
	f.empty = fl.all[1].resident()
	fmt.Printf("\nThree idle nodes need %.1f %% of a core together, and %.0f MB each.\n",
		100*float64(fl.cpu()-before)/float64(idle), f.empty/1e6)
	return nil
}

// growth lets machines join one that has many sessions.
func (f *figures) growth(fl *fleet) error {
	size, err := fill(fl.folder(0), *sessions)
	if err != nil {
		return err
	}
	if err := errors.Join(fl.join(""), fl.join("cluster_data false\n")); err != nil {
		return err
	}
	routes := make(chan float64)
	go func() { routes <- fl.all[1].live() }()
	whole := fl.all[0].live() / float64(*sessions)
	f.route = <-routes / float64(*sessions)
	began := time.Now()
	if err := errors.Join(fl.join(""), fl.complete(2)); err != nil {
		return err
	}
	took := time.Since(began)
	time.Sleep(25 * time.Second)                  // until it has its sessions
	half := fl.all[2].live() / float64(*sessions) // all copies, half of the sessions and routes
	f.owned = 2*(whole-half) + f.route
	f.copy = whole - f.owned
	calm := bench.Options{Scenario: bench.OneToOne, QoS: 1, Stored: true, Rate: 1000, For: *length}
	before, err := fl.load(calm)
	if err != nil {
		return err
	}
	joined := make(chan error, 1)
	go func() { joined <- fl.join("") }()
	calm.For = 8 * time.Second // sessions move after 10 seconds
	during, err := fl.load(calm)
	if err := errors.Join(err, <-joined); err != nil {
		return err
	}
	fmt.Printf("\n## %d sessions\n\nEach has its own filter and one message, %.2f GB in total.\n\n"+
		"| | |\n|---|--:|\n| time for a new node to copy all data | %.1f s |\n"+
		"| p99 at QoS 1, 1000 messages/s | %.1f ms |\n| the same during the copy | %.1f ms |\n"+
		"| live heap per route, on every node | %.0f bytes |\n"+
		"| per replica of a session | %.0f bytes |\n"+
		"| per session, on the node that owns it | %.0f bytes |\n",
		*sessions, float64(size)/1e9, took.Seconds(), before.Latency.P99/1000,
		during.Latency.P99/1000, f.route, f.copy, f.owned)
	return nil
}

// twenty computes what a large cluster would need.
func (f *figures) twenty() {
	const machines, cores, copies = 20, 4, 3
	fmt.Printf("\n## %d nodes, extrapolated\n\nThese are not measurements. Each session has its "+
		"own filter. Every node holds all routes, so\nthey are the first limit. Go may need twice "+
		"the live heap.\n\n| sessions | routes, GB | replicas, GB | own sessions, GB | "+
		"per node, GB |\n|--:|--:|--:|--:|--:|\n", machines)
	for _, n := range []float64{1e6, 10e6} {
		r, c, o := n*f.route/1e9, n*f.copy*copies/machines/1e9, n*f.owned/machines/1e9
		fmt.Printf("| %.0f M | %.2f | %.2f | %.2f | %.2f |\n", n/1e6, r, c, o, r+c+o+f.empty/1e9)
	}
	fmt.Printf("\nThis assumes three replicas. With %d cores per node, half of them busy, and the "+
		"cost of six nodes,\nthe cluster carries at most %.1f million persistent QoS 1 messages a "+
		"second.\n", cores, machines*cores/2/f.micros)
}
