//go:build linux

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/uniomq/unio/bench/ledger/probe"
)

// A figure is what is counted, such as instructions.
type figure string

const (
	instructions   figure = "instructions"
	systemCalls    figure = "system-calls"
	allocations    figure = "allocations"
	allocatedBytes figure = "allocated-bytes"
	heldBytes      figure = "held-bytes"
	binaryBytes    figure = "binary-bytes"
	compiledBytes  figure = "compiled-bytes"
)

// figures are the results of one measurement.
type figures map[figure]float64

// A meter counts something over the whole life of a broker.
type meter struct {
	// wrapper returns the command that runs the broker, and that writes its report to a folder. It
	// must leave the broker its process id. It is nil for the meter that needs only the probe.
	wrapper func(folder string) []string
	// read returns the figures of a broker that has ended.
	read func(folder string) (figures, error)
}

const reportFile = "report"

// waits are the system calls by which threads sleep and wake each other. Their number depends on
// the machine's timing.
const waits = "futex,nanosleep,epoll_pwait,sched_yield,madvise,tgkill,getpid,rt_sigreturn"

var (
	memoryMeter = meter{read: readAllocations}

	instructionMeter = meter{
		wrapper: func(folder string) []string {
			return []string{
				"valgrind", "--quiet", "--tool=cachegrind", "--cache-sim=no", "--fair-sched=yes",
				"--cachegrind-out-file=" + filepath.Join(folder, reportFile),
			}
		},
		read: readInstructions,
	}

	systemCallMeter = meter{
		wrapper: func(folder string) []string {
			return []string{
				"strace", "--daemonize", "--follow-forks", "--summary-only", "--trace=!" + waits,
				"--summary-columns=calls,name", "--output=" + filepath.Join(folder, reportFile),
			}
		},
		read: readSystemCalls,
	}
)

func readAllocations(folder string) (figures, error) {
	numbers, err := readProbe(folder, probe.AllocatedFile)
	if err != nil {
		return nil, err
	}
	return figures{allocations: numbers[0], allocatedBytes: numbers[1]}, nil
}

// readProbe returns the numbers of a report of the probe.
func readProbe(folder, name string) (numbers []float64, _ error) {
	text, err := os.ReadFile(filepath.Join(folder, name))
	if err != nil {
		return nil, err
	}
	if !strings.HasSuffix(string(text), "\n") {
		return nil, errors.New("the probe has not finished its report")
	}
	for word := range strings.FieldsSeq(string(text)) {
		number, err := strconv.ParseFloat(word, 64)
		if err != nil {
			return nil, err
		}
		numbers = append(numbers, number)
	}
	return numbers, nil
}

func readInstructions(folder string) (figures, error) {
	count, err := numberBeside(filepath.Join(folder, reportFile), "summary:")
	return figures{instructions: count}, err
}

func readSystemCalls(folder string) (figures, error) {
	count, err := numberBeside(filepath.Join(folder, reportFile), "total")
	return figures{systemCalls: count}, err
}

// numberBeside returns the number in the last line of a file, which must have it and a word.
func numberBeside(path, word string) (float64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	before, after, found := strings.Cut(lines[len(lines)-1], word)
	if !found {
		return 0, fmt.Errorf("%s: expected a last line with %q", path, word)
	}
	return strconv.ParseFloat(strings.TrimSpace(before+after), 64)
}
