package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// repetition says how often a scenario is measured.
type repetition uint8

const (
	everyRound    repetition = iota
	longRounds               // as often as the flag -long-rounds says
	latencyRounds            // at least as often as the flag -latency-rounds says
	once
	// onceTogether is for a load that mostly waits. All brokers run it at the same time.
	onceTogether
)

// roundsOf returns the numbers of the rounds in which a broker runs a scenario.
func (l *lab) roundsOf(s *scenario, p *peer) []int {
	if !s.appliesTo(p) {
		return nil
	}
	last := l.rounds
	switch {
	case len(s.in(1).metrics) == 0:
		last = 0
	case s.repeat == once || s.repeat == onceTogether || p.kept:
		last = 1
	case s.repeat == longRounds:
		last = min(last, l.longRounds)
	case s.repeat == latencyRounds:
		last = max(last, l.latencyRounds)
	}
	var rounds []int
	if s.settle != "" {
		rounds = append(rounds, memoryRound)
	}
	for round := 1; round <= last; round++ {
		rounds = append(rounds, round)
	}
	return rounds
}

// in returns the scenario as it runs in a round. Memory takes long to settle, and does not depend
// on the machine's noise, so one run measures it, for all brokers at the same time.
func (s *scenario) in(round int) *scenario {
	if s.settle == "" {
		return s
	}
	part := *s
	part.metrics = slices.DeleteFunc(slices.Clone(s.metrics), func(m metric) bool {
		return (m.chart == chartMemory) != (round == memoryRound)
	})
	if round == memoryRound {
		part.repeat = onceTogether
	} else {
		part.settle = ""
	}
	return &part
}

// measureAll measures the runs of the scenarios that are not in the results yet.
func (l *lab) measureAll(ctx context.Context, all []scenario, peers []*peer) error {
	for round := memoryRound; round <= max(l.rounds, l.latencyRounds); round++ {
		for i := range all {
			s := &all[i]
			if !strings.Contains(s.name, l.only) {
				continue
			}
			l.matched = true
			due := slices.DeleteFunc(slices.Clone(peers), func(p *peer) bool {
				_, done := l.results.runs[idOf(s, p, round)]
				return done || !slices.Contains(l.roundsOf(s, p), round)
			})
			part, atATime := s.in(round), 1
			if part.repeat == onceTogether {
				atATime = len(peers)
			}
			for group := range slices.Chunk(due, atATime) {
				if err := l.measureGroup(ctx, round, part, group); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// measureGroup runs a scenario against some brokers at the same time, and keeps the outcomes.
func (l *lab) measureGroup(ctx context.Context, round int, s *scenario, peers []*peer) error {
	began := time.Now()
	outcomes := make([]outcome, len(peers))
	var runs sync.WaitGroup
	for i, p := range peers {
		runs.Go(func() { outcomes[i] = l.measure(ctx, p, s) })
	}
	runs.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	took := time.Since(began)
	for i, p := range peers {
		l.tell(round, s, p, outcomes[i])
		if err := l.results.add(idOf(s, p, round), outcomes[i], took); err != nil {
			return err
		}
	}
	return nil
}

// tell writes a line with the progress.
func (l *lab) tell(round int, s *scenario, p *peer, o outcome) {
	when := fmt.Sprintf("round %d", round)
	if round == memoryRound {
		when = "memory "
	}
	fmt.Fprintf(l.log, "%s  %-55s %-17s", when, s.name, p.label())
	if o.err != nil {
		fmt.Fprintf(l.log, "  FAILED: %v\n", o.err)
		return
	}
	for _, m := range s.metrics {
		fmt.Fprintf(l.log, "  %s %s %s", m.name, m.format(m.of(o.report)), m.unit)
	}
	fmt.Fprintln(l.log)
}

// outcomes returns a broker's runs of a scenario. If m is not nil, it returns only those that
// measure this metric.
func (l *lab) outcomes(s *scenario, p *peer, m *metric) []outcome {
	var all []outcome
	for _, round := range l.roundsOf(s, p) {
		o, ok := l.results.runs[idOf(s, p, round)]
		if m != nil && s.settle != "" && (m.chart == chartMemory) != (round == memoryRound) {
			continue
		}
		if ok {
			all = append(all, o)
		}
	}
	return all
}

// value returns a broker's figure for a metric of a scenario, or false if it has none.
func (l *lab) value(s *scenario, p *peer, m metric) (float64, bool) {
	runs := l.outcomes(s, p, &m)
	if !m.countsFaults {
		return median(runs, m)
	}
	values := valuesOf(runs, m)
	if len(values) == 0 {
		return 0, false
	}
	return slices.Max(values), true
}

// cell returns a broker's figure as the cell of a table.
func (l *lab) cell(s *scenario, p *peer, m metric) string {
	if v, ok := l.value(s, p, m); ok {
		return " " + m.format(v) + " |"
	}
	return " - |"
}

// isMeasured reports whether any broker has run a scenario.
func (l *lab) isMeasured(s *scenario) bool {
	return slices.ContainsFunc(l.peers, func(p *peer) bool {
		return len(l.outcomes(s, p, nil)) > 0
	})
}

// failures returns the section of a page that lists the failed runs.
func (l *lab) failures(all []scenario, peers []*peer) string {
	var b strings.Builder
	for i := range all {
		for _, p := range peers {
			if t := troubleOf(l.outcomes(&all[i], p, nil)); t != "" {
				fmt.Fprintf(&b, "- %s, %s: %s\n", p.label(), all[i].name, withoutPaths(t))
			}
		}
	}
	if b.Len() == 0 {
		b.WriteString("None.\n")
	}
	return "\n## Failed runs\n\n" + b.String()
}
