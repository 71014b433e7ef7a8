package awsiot

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"text/tabwriter"
	"unicode"
)

// outcome says what a migration has done with one object.
type outcome int

const (
	created outcome = iota
	changed
	unchanged
	// resumed stands for an object that an interrupted attempt has copied.
	resumed
	deleted
	// onlyInUnio stands for an object that AWS does not have, and that was kept.
	onlyInUnio
	// left stands for an object, or a part of it, that could not be copied.
	left
	outcomes
)

// outcomeNames are the headings of the summary.
var outcomeNames = [outcomes]string{
	"CREATED", "CHANGED", "UNCHANGED", "RESUMED", "DELETED", "ONLY IN UNIO", "LEFT",
}

// Report counts what a migration has done, and names each object that needs attention.
type Report struct {
	// note is Options.Note.
	note func(line string)

	// mu guards the fields below, and makes the calls of note take turns.
	mu sync.Mutex
	// rows has the kinds of objects in the order in which they were first counted.
	rows []string
	// counts has the number of objects with each outcome, by their kind.
	counts map[string]*[outcomes]int
}

// count counts one object of a kind.
func (r *Report) count(kind string, o outcome) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts[kind] == nil {
		r.rows = append(r.rows, kind)
		r.counts[kind] = new([outcomes]int)
	}
	r.counts[kind][o]++
}

// say writes a line. Names and messages come from servers, so control characters are replaced.
func (r *Report) say(format string, args ...any) {
	line := strings.Map(func(c rune) rune {
		if unicode.IsControl(c) {
			return unicode.ReplacementChar
		}
		return c
	}, fmt.Sprintf(format, args...))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.note(line)
}

// leave counts and names an object that could not be copied.
func (r *Report) leave(kind, name string, why error) {
	r.count(kind, left)
	r.say("Left (%s): %s: %v", kind, name, why)
}

// Left returns the number of objects that could not be copied.
func (r *Report) Left() int { return r.total(left) }

// OnlyInUnio returns the number of objects that AWS does not have, and that were kept.
func (r *Report) OnlyInUnio() int { return r.total(onlyInUnio) }

// Resumed returns the number of objects that were skipped, because an interrupted attempt had
// copied them.
func (r *Report) Resumed() int { return r.total(resumed) }

func (r *Report) total(o outcome) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, counts := range r.counts {
		n += counts[o]
	}
	return n
}

// Write writes the counts as a table. The rarer outcomes get a column only if they have occurred.
func (r *Report) Write(w io.Writer) error {
	var columns []outcome
	for o := range outcomes {
		if o <= unchanged || o == left || r.total(o) > 0 {
			columns = append(columns, o)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprint(table, "KIND")
	for _, o := range columns {
		fmt.Fprint(table, "\t", outcomeNames[o])
	}
	for _, kind := range r.rows {
		fmt.Fprint(table, "\n", kind)
		for _, o := range columns {
			fmt.Fprint(table, "\t", r.counts[kind][o])
		}
	}
	fmt.Fprintln(table)
	return table.Flush()
}
