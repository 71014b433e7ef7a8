//go:build linux

// Command ledger counts what the whole server needs for each basic operation, and fails if a figure
// has outgrown the one in ledger.txt. It counts instructions, system calls and memory, and no time,
// so the machine may be busy. docs/costs.md describes the rows and the method.
//
//	go run ./bench/ledger                       # checks all figures (valgrind and strace)
//	go run ./bench/ledger -quick                # checks those that need only Go
//	go run ./bench/ledger -update -only connect # writes the figures of one row
//	go run ./bench/ledger -source FOLDER        # checks another checkout against this file
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

const (
	// updateRounds is how often a figure is measured for the file.
	updateRounds = 5
	// checkRounds is how often a figure may be measured until it passes.
	checkRounds = 3
)

// options are the values of the flags.
type options struct {
	quick, update bool
	source, file  string
	only          string
}

func main() {
	var o options
	flag.BoolVar(&o.quick, "quick", false, "only the figures that are cheap and exact")
	flag.BoolVar(&o.update, "update", false, "write the figures to the file instead of checking them")
	flag.StringVar(&o.only, "only", "", "only these `ROWS`, with commas between their names")
	flag.StringVar(&o.source, "source", ".", "measure the checkout in `FOLDER`")
	flag.StringVar(&o.file, "file", "bench/ledger/ledger.txt", "the `FILE` with the figures")
	flag.Parse()
	if err := run(&o); err != nil {
		fmt.Fprintln(os.Stderr, "ledger:", err)
		os.Exit(1)
	}
}

func run(o *options) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	known, err := readLedger(o.file)
	if err != nil {
		return err
	}
	source, err := filepath.Abs(o.source)
	if err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "ledger")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	l := &lab{source: source, work: work}
	wanted := selected(l.measurements(), o)
	if len(wanted) == 0 {
		return fmt.Errorf("-only: no row is named %q", o.only)
	}
	l.binary, err = build(ctx, source, work)
	if err != nil {
		return err
	}
	if o.update {
		return update(ctx, l, wanted, known, o.file)
	}
	return check(ctx, l, wanted, known)
}

// update replaces the entries of some measurements in the file.
func update(ctx context.Context, l *lab, wanted []measurement, known ledger, file string) error {
	var rounds [][]figures
	for range updateRounds {
		results, err := l.round(ctx, wanted)
		if err != nil {
			return err
		}
		rounds = append(rounds, results)
	}
	for i, m := range wanted {
		for _, name := range namesOf(rounds[0][i]) {
			var values []float64
			for _, results := range rounds {
				values = append(values, results[i][name])
			}
			known = known.with(entryOf(m.row, name, values))
		}
	}
	return os.WriteFile(file, []byte(known.text()), 0o644)
}

// check prints the figures. It repeats the measurements that fail, because a disturbance only adds
// to a figure.
func check(ctx context.Context, l *lab, pending []measurement, known ledger) error {
	var complaints []string
	for range checkRounds {
		results, err := l.round(ctx, pending)
		if err != nil {
			return err
		}
		var failed []measurement
		complaints = nil
		for i, m := range pending {
			if found := judge(m.row, results[i], known); len(found) > 0 {
				failed, complaints = append(failed, m), append(complaints, found...)
			}
		}
		if len(failed) == 0 {
			return nil
		}
		pending = failed
	}
	return errors.New(strings.Join(complaints, "\n") + "\nMend this. Or write the new figures " +
		"with make ledger LEDGER='-update -only ROW', and say in the commit why they have grown")
}

// judge prints the figures of a measurement, and returns what is wrong with them.
func judge(row string, result figures, known ledger) (complaints []string) {
	for _, name := range namesOf(result) {
		fmt.Printf("%-28s %-16s %10s\n", row, name, format(result[name]))
		if complaint := known.complaint(row, name, result[name]); complaint != "" {
			complaints = append(complaints, complaint)
		}
	}
	return complaints
}

func namesOf(result figures) []figure { return slices.Sorted(maps.Keys(result)) }
