package main

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

// A row is a load whose CPU time is measured.
type row struct {
	name  string
	load  bench.Options
	apart bool // subscribers connect to the second node
	// measure replaces the load, if it is not nil. It returns microseconds.
	measure func(*fleet) (float64, error)
}

func rows() []row {
	pairs := func(qos int, stored bool, rate float64) bench.Options {
		return bench.Options{
			Scenario: bench.OneToOne, QoS: qos, Stored: stored, Rate: rate, For: *length,
		}
	}
	idle := func(stored bool) bench.Options {
		return bench.Options{Scenario: bench.Idle, QoS: 1, Stored: stored, Connections: 3000}
	}
	all := []row{
		{name: storedRow, load: pairs(1, true, 0)},
		{name: "persistent QoS 1, 1,000 a second", load: pairs(1, true, 1000)},
		{name: "persistent QoS 2, full load", load: pairs(2, true, 0)},
		{name: retainedRow, load: bench.Options{
			Scenario: bench.Retained, QoS: 1, Messages: 10_000,
		}},
		{name: statusRow, measure: (*fleet).statusCost},
		{name: "clean QoS 1, at different nodes", load: pairs(1, false, 0), apart: true},
		{name: "clean QoS 0, at different nodes", load: pairs(0, false, 0), apart: true},
		{name: "connect and subscribe, clean", load: idle(false)},
		{name: connectRow, load: idle(true)},
	}
	return slices.DeleteFunc(all, func(r row) bool { return !onlyRows.MatchString(r.name) })
}

const (
	storedRow   = "persistent QoS 1, full load"
	retainedRow = "retained QoS 1"
	statusRow   = "retained QoS 1, 1,000 devices"
	connectRow  = "connect and subscribe, persistent"
	oneBroker   = "one broker"
	threeNodes  = "3 nodes"
	sixNodes    = "6 nodes"
	nats        = "NATS, 3 nodes"
)

// A column is a setup of brokers.
type column struct {
	name  string
	start func(*fleet) error
}

func columns() []column {
	nodes := func(n int) func(*fleet) error {
		return func(fl *fleet) error {
			for range n {
				if err := fl.join("cluster_replicas 3\n"); err != nil {
					return err
				}
			}
			return fl.balance()
		}
	}
	all := []column{
		{oneBroker, func(fl *fleet) error { return fl.start(nil, "") }},
		{"1 node", nodes(1)},
		{threeNodes, nodes(3)},
		{sixNodes, nodes(6)},
		{nats, (*fleet).startNATS},
	}
	return slices.DeleteFunc(all, func(c column) bool { return !onlyColumns.MatchString(c.name) })
}

// table prints the cost of each row in each column.
func (f *figures) table() error {
	fmt.Printf("\n## Messages and connections\n\nCPU microseconds per message or connection, "+
		"summed over all nodes; medians of %d rounds, with their range.\nClusters have three replicas. Clients "+
		"connect to the first node, which proxies the persistent sessions of\nthe others. Message "+
		"rows have 100 pairs, 64 bytes and windows of 20; retained messages have one\npublisher, "+
		"or 1,000 with one message in flight. Unio syncs before it acknowledges, and its links "+
		"use TLS.\nNATS has its defaults, and no TLS.\n\n", *rounds)
	lines := []string{"| |", "|---|"}
	for _, r := range rows() {
		lines = append(lines, "| "+r.name+" |")
	}
	for _, c := range columns() {
		lines[0], lines[1] = lines[0]+" "+c.name+" |", lines[1]+"--:|"
		err := withFleet(func(fl *fleet) error {
			if err := c.start(fl); err != nil {
				return err
			}
			for i, r := range rows() {
				if c.name == nats && (r.load.Scenario == bench.Idle || r.measure != nil) {
					lines[2+i] += " |" // It lacks MQTT 5.0, and refuses so many subscriptions here.
					continue
				}
				samples, err := fl.cost(&r)
				if err != nil && c.name != nats {
					return fmt.Errorf("%s: %w", r.name, err)
				}
				if err != nil {
					fmt.Fprintf(os.Stderr, "%s, %s: %v\n", c.name, r.name, err)
					lines[2+i] += " failed |"
					continue
				}
				lines[2+i] += fmt.Sprintf(" %s |", samples)
				f.micros[cell{r.name, c.name}] = samples.median()
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	fmt.Println(strings.Join(lines, "\n"))
	f.printFactors()
	return nil
}

// printFactors prints how much more stored messages cost in a cluster, if that was measured.
func (f *figures) printFactors() {
	var factors []any
	for _, name := range []string{storedRow, statusRow, retainedRow} {
		one, three := f.micros[cell{name, oneBroker}], f.micros[cell{name, threeNodes}]
		if one == 0 || three == 0 {
			return
		}
		factors = append(factors, three/one)
	}
	fmt.Printf("\nOn three nodes, a persistent QoS 1 message at full load costs %.1f times as much "+
		"as on one broker. A\nretained message costs %.1f times as much if 1,000 devices each "+
		"have one in flight, and %.0f times with one\npublisher. That is the load of `unio bench "+
		"retained -q 1 -n 10000`, while it stores.\n"+
		"[ADR 151](../adr/0151-retained-messages-are-batched-in-each-step.md) has the profiles.\n",
		factors...)
}

// samples are the results of the rounds of one measurement.
type samples []float64

func (s samples) median() float64 { return slices.Sorted(slices.Values(s))[len(s)/2] }

// String returns the median and the range.
func (s samples) String() string {
	return fmt.Sprintf("%.1f (%.1f to %.1f)", s.median(), slices.Min(s), slices.Max(s))
}

// cost returns the CPU times of a row, in microseconds.
func (fl *fleet) cost(r *row) (samples, error) {
	all := make(samples, *rounds)
	for i := range all {
		micros, err := fl.costOnce(r)
		if err != nil {
			return nil, err
		}
		all[i] = micros
		time.Sleep(time.Second) // for the disconnects and compactions of that load
	}
	return all, nil
}

func (fl *fleet) costOnce(r *row) (float64, error) {
	if r.measure != nil {
		return r.measure(fl)
	}
	o := r.load
	if r.apart {
		o.SubscriberBroker = fl.all[1%len(fl.all)].door
	}
	phase, err := fl.load(o)
	if err != nil {
		return 0, err
	}
	return phase.BrokerMicrosEach, nil
}
