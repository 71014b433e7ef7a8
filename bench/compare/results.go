package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/cli/bench"
)

// The files in the folder of -results, beside the binary of Unio.
const (
	seriesFile = "series.json"
	runsFile   = "runs.jsonl"
)

// series says what all runs in a folder of results have in common.
type series struct {
	Version    string    `json:"version"` // of Unio
	Began      time.Time `json:"began"`
	Quick      bool      `json:"quick"`
	BrokerCore int       `json:"broker_core"`
	LoadCore   int       `json:"load_core"`
}

// runID identifies one run. Rounds count from 1, and memoryRound is the run that measures memory.
type runID struct {
	Scenario string `json:"scenario"`
	Broker   string `json:"broker"`
	Round    int    `json:"round"`
}

const memoryRound = 0

// idOf returns the id of a run. Two versions of a broker do not share their results.
func idOf(s *scenario, p *peer, round int) runID {
	return runID{s.name, strings.TrimSpace(p.label() + " " + p.version), round}
}

// record is a line of runsFile. It replaces earlier lines for the same run.
type record struct {
	runID
	Report *bench.Report `json:"report,omitempty"`
	Error  string        `json:"error,omitempty"`
	Took   float64       `json:"took_seconds,omitempty"`
	// Forgotten says that the run is to be measured again.
	Forgotten bool `json:"forgotten,omitempty"`
}

// results holds the outcomes of all runs, and adds each new one to a file. One goroutine uses it.
type results struct {
	series
	dir  string
	runs map[runID]outcome
}

// openResults continues the series in a folder. If there is none, it calls begin, and starts the
// series now.
func openResults(dir string, now series, begin func() error) (*results, error) {
	r := &results{series: now, dir: dir, runs: map[runID]outcome{}}
	text, err := os.ReadFile(filepath.Join(dir, seriesFile))
	if errors.Is(err, fs.ErrNotExist) {
		return r, r.create(begin)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &r.series); err != nil {
		return nil, fmt.Errorf("%s: %w", seriesFile, err)
	}
	if now.Began.Sub(r.Began) > 24*time.Hour {
		return nil, errors.New("they are more than a day old; remove the folder to begin again")
	}
	if r.Quick != now.Quick || r.BrokerCore != now.BrokerCore || r.LoadCore != now.LoadCore {
		return nil, fmt.Errorf("they are from -quick=%v -broker-core %d -load-core %d; use these "+
			"flags, or another folder", r.Quick, r.BrokerCore, r.LoadCore)
	}
	return r, r.read()
}

func (r *results) create(begin func() error) error {
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		return err
	}
	if err := begin(); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.dir, runsFile), nil, 0o644); err != nil {
		return err
	}
	text, err := json.Marshal(r.series)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.dir, seriesFile), append(text, '\n'), 0o644)
}

func (r *results) read() error {
	text, err := os.ReadFile(filepath.Join(r.dir, runsFile))
	if err != nil {
		return err
	}
	for i, line := range slices.Collect(bytes.Lines(text)) {
		var rec record
		if err := json.Unmarshal(line, &rec); err != nil {
			return fmt.Errorf("%s, line %d: %w; remove this line", runsFile, i+1, err)
		}
		r.apply(&rec)
	}
	return nil
}

func (r *results) apply(rec *record) {
	switch {
	case rec.Forgotten:
		delete(r.runs, rec.runID)
	case rec.Error != "":
		r.runs[rec.runID] = outcome{rec.Report, errors.New(rec.Error)}
	default:
		r.runs[rec.runID] = outcome{report: rec.Report}
	}
}

// add keeps the outcome of a run.
func (r *results) add(id runID, o outcome, took time.Duration) error {
	rec := &record{runID: id, Report: o.report, Took: took.Seconds()}
	if o.err != nil {
		rec.Error = o.err.Error()
	}
	return r.write(rec)
}

// forget removes the runs of the scenarios that have text in their names.
func (r *results) forget(text string) error {
	before := len(r.runs)
	for id := range r.runs {
		if !strings.Contains(id.Scenario, text) {
			continue
		}
		if err := r.write(&record{runID: id, Forgotten: true}); err != nil {
			return err
		}
	}
	if len(r.runs) == before {
		return fmt.Errorf("-again: no scenario in the results has %q in its name", text)
	}
	return nil
}

func (r *results) write(rec *record) error {
	r.apply(rec)
	line, err := json.Marshal(rec)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(r.dir, runsFile), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(append(line, '\n'))
	return errors.Join(err, f.Close())
}
