//go:build linux

package main

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
)

const heading = `# What the whole server needs for one operation. docs/costs.md explains the rows and the method.
# A figure fails if it exceeds its value by more than its noise.
# make ledger LEDGER=-update writes this file.
# ROW FIGURE VALUE NOISE
`

// An entry is one line of the file.
type entry struct {
	row          string
	figure       figure
	value, noise float64
}

// A ledger is the content of the file.
type ledger []entry

// leastNoise is for rounds that agree by chance. It is about the noise of an idle broker, which
// each row subtracts, for one operation.
var leastNoise = figures{
	instructions: 200, systemCalls: 0.1, allocations: 0.5, allocatedBytes: 64, heldBytes: 96,
}

// entryOf returns the entry for the results of several rounds. Its noise is twice their range, and
// at least a fiftieth of their median. The range leaves out the highest result, because a check
// repeats a measurement that was disturbed.
func entryOf(row string, name figure, rounds []float64) entry {
	sorted := slices.Sorted(slices.Values(rounds))
	median, spread := sorted[len(sorted)/2], sorted[len(sorted)-2]-sorted[0]
	return entry{row, name, median, max(2*spread, median/50, leastNoise[name])}
}

// find returns the entry of a figure, or nil.
func (l ledger) find(row string, name figure) *entry {
	i := slices.IndexFunc(l, func(e entry) bool { return e.row == row && e.figure == name })
	if i < 0 {
		return nil
	}
	return &l[i]
}

// with returns the ledger with an entry, in the place of the one that it replaces.
func (l ledger) with(e entry) ledger {
	if old := l.find(e.row, e.figure); old != nil {
		*old = e
		return l
	}
	return append(l, e)
}

// complaint says why a measured figure fails. It is empty if the figure passes.
func (l ledger) complaint(row string, name figure, measured float64) string {
	switch e := l.find(row, name); {
	case e == nil:
		return fmt.Sprintf("%s: %s is %s, and the ledger lacks it", row, name, format(measured))
	case measured > e.value+e.noise:
		return fmt.Sprintf("%s: %s has grown from %s to %s; its noise is %s",
			row, name, format(e.value), format(measured), format(e.noise))
	}
	return ""
}

func format(value float64) string {
	if value < 100 {
		return strconv.FormatFloat(value, 'f', 2, 64)
	}
	return strconv.FormatFloat(value, 'f', 0, 64)
}

func (l ledger) text() string {
	var b strings.Builder
	b.WriteString(heading)
	for i, e := range l {
		if i == 0 || e.row != l[i-1].row {
			b.WriteString("\n")
		}
		fmt.Fprintf(&b, "%-28s %-16s %10s %9s\n", e.row, e.figure, format(e.value), format(e.noise))
	}
	return b.String()
}

func readLedger(path string) (all ledger, _ error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(text), "\n") {
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}
		var e entry
		if _, err := fmt.Sscanln(line, &e.row, &e.figure, &e.value, &e.noise); err != nil {
			return nil, fmt.Errorf("%s:%d: expected ROW FIGURE VALUE NOISE: %w", path, i+1, err)
		}
		all = append(all, e)
	}
	return all, nil
}
