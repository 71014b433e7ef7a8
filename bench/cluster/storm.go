package main

import (
	"fmt"
	"time"
)

// storm is one measurement: all devices connect to the first node of a cluster. If that has several
// nodes, one more without data joins it. For that one, the observer, all devices are foreign.
type storm struct {
	nodes, devices int

	// These have one figure for each node, the observer last, and are per device.
	connectMicros, heapBytes []float64
	commandMicros            float64 // It is the sum of all nodes.
	untilWills               time.Duration
}

// stormLines make retained messages partitioned, as they are in a large fleet.
const stormLines = "cluster_replicas 3\ncluster_retained_cache 0\n"

func (s *storm) hasObserver() bool { return s.nodes > 1 }

func (s *storm) start(fl *fleet) error {
	for range s.nodes {
		if err := fl.join(stormLines); err != nil {
			return err
		}
	}
	if s.hasObserver() {
		if err := fl.join(stormLines + "cluster_data false\n"); err != nil {
			return err
		}
	}
	return fl.balance()
}

func (s *storm) run(fl *fleet) error {
	if err := s.start(fl); err != nil {
		return err
	}
	empty, err := fl.heaps()
	if err != nil {
		return err
	}
	var d devices
	defer d.close()
	s.connectMicros, err = fl.microsEach(s.devices, func() error {
		return d.connect(fl.all[0].door, s.devices)
	})
	if err != nil {
		return err
	}
	full, err := fl.heaps()
	if err != nil {
		return err
	}
	for i := range full {
		s.heapBytes = append(s.heapBytes, (full[i]-empty[i])/float64(s.devices))
	}
	last := fl.all[s.nodes-1]
	each, err := fl.microsEach(s.devices, func() error { return d.command(last.door) })
	s.commandMicros = sum(each)
	if err != nil || !s.hasObserver() {
		return err
	}
	var failed time.Time
	err = d.awaitWills(last.door, func() {
		fl.all[0].Kill()
		failed = time.Now()
	})
	s.untilWills = time.Since(failed)
	return err
}

func sum(all []float64) (total float64) {
	for _, v := range all {
		total += v
	}
	return total
}

// columnsOf returns the figure of the devices' node, the mean of the other nodes with data, and
// that of the observer.
func (s *storm) columnsOf(each []float64) string {
	if !s.hasObserver() {
		return fmt.Sprintf(" %.0f | | |", each[0])
	}
	others := sum(each[1:s.nodes]) / float64(s.nodes-1)
	return fmt.Sprintf(" %.0f | %.0f | %.1f |", each[0], others, each[s.nodes])
}

// total returns the CPU time that all nodes with data spend on one device.
func (s *storm) total() float64 { return sum(s.connectMicros[:s.nodes]) }

func (s *storm) print() {
	fmt.Printf("| %d | %d |%s%s %.0f |", s.nodes, s.devices, s.columnsOf(s.connectMicros),
		s.columnsOf(s.heapBytes), s.commandMicros)
	if s.hasObserver() {
		fmt.Printf(" %.1f", s.untilWills.Seconds())
	}
	fmt.Println(" |")
}

// storms prints what a fleet of devices costs with each number of nodes, and at each size.
func storms(nodeCounts, sizes []int) error {
	fmt.Printf("\n## Devices that connect\n\nEach device has a clean session with a will, "+
		"subscribes to `dev/ID/#`, and publishes a retained status\nat QoS 1. All connect to the "+
		"first node, %d at a time, and retained messages are partitioned. One more\nnode has no "+
		"data, so all devices are foreign to it. CPU microseconds and bytes of live heap are per "+
		"device\nand node, without those of the idle node. Then each device gets a command, and "+
		"the first node is killed.\nThe heap of an idle node varies by a few MB, so a small figure "+
		"for it can be far off, or negative. Each row is one run.\n\n"+
		"| Nodes | Devices | CPU: own node | other nodes | foreign | Heap: own node | other nodes "+
		"| foreign | CPU of a command, all nodes | Seconds until all wills |\n"+
		"|--:|--:|--:|--:|--:|--:|--:|--:|--:|--:|\n", atOnce)
	var clustered []*storm
	for _, nodes := range nodeCounts {
		for _, size := range sizes {
			s := &storm{nodes: nodes, devices: size}
			if err := withFleet(s.run); err != nil {
				return fmt.Errorf("%d devices on %d nodes: %w", size, nodes, err)
			}
			s.print()
			if s.hasObserver() {
				clustered = append(clustered, s)
			}
		}
	}
	if len(clustered) > len(sizes) {
		printLargeFleets(clustered)
	}
	return nil
}

// fitLine returns the line of least squares through the total CPU time of storms, by their nodes.
func fitLine(all []*storm) (base, perNode float64) {
	var meanNodes, meanMicros, covariance, variance float64
	for _, s := range all {
		meanNodes += float64(s.nodes) / float64(len(all))
		meanMicros += s.total() / float64(len(all))
	}
	for _, s := range all {
		distance := float64(s.nodes) - meanNodes
		covariance += distance * (s.total() - meanMicros)
		variance += distance * distance
	}
	perNode = max(covariance/variance, 0)
	return meanMicros - perNode*meanNodes, perNode
}

// largestOf returns the mean CPU time of a device in the storms with the most nodes, which are the
// last ones, and what it costs the observer there.
func largestOf(all []*storm) (total, foreign float64) {
	nodes, count := all[len(all)-1].nodes, 0.0
	for _, s := range all {
		if s.nodes == nodes {
			total += s.total()
			foreign += max(s.connectMicros[nodes], 0)
			count++
		}
	}
	return total / count, foreign / count
}

// printLargeFleets calculates what ten million devices need, from storms on clusters of several
// sizes. The heap follows from the last one.
func printLargeFleets(all []*storm) {
	const busyCores, devices = 2, 10e6
	total, foreignMicros := largestOf(all)
	base, perNode := fitLine(all)
	large := all[len(all)-1]
	foreignBytes := max(large.heapBytes[large.nodes], 0)
	ownBytes := sum(large.heapBytes[:large.nodes]) - foreignBytes*float64(large.nodes)
	fmt.Printf("\nThe next figures are calculated, for ten million such devices and %d busy cores "+
		"per node. A device costs\n%d nodes %.0f microseconds together, and is foreign to each "+
		"further one, which adds %.0f. The cautious\ncolumn continues the growth of all rows "+
		"instead, a line of %.0f and %.0f for each node. That should overstate\nit, because here the "+
		"devices of one node are spread over ever more nodes, whose batches get smaller.\n\n"+
		"| Nodes | Minutes until all are connected | The same, cautious | Live heap per node |\n"+
		"|--:|--:|--:|--:|\n", busyCores, large.nodes, total, foreignMicros, base, perNode)
	for _, nodes := range []float64{10, 30} {
		minutesPerMicro := devices / 1e6 / (nodes * busyCores) / 60
		micros := total + foreignMicros*(nodes-float64(large.nodes))
		fmt.Printf("| %.0f | %.1f | %.1f | %.1f GB |\n", nodes, micros*minutesPerMicro,
			(base+perNode*nodes)*minutesPerMicro, devices*(ownBytes/nodes+foreignBytes)/1e9)
	}
}
