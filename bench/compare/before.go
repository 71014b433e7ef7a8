package main

import (
	"context"
	"fmt"
	"math"
	"os/exec"
	"path/filepath"
	"strings"
)

// beforeReport measures each row of the comparison and of durable.md with an earlier build of Unio
// and with this one, in turns. It prints the result.
func (l *lab) beforeReport(ctx context.Context) (err error) {
	now, before := l.peers[0], *l.peers[0]
	if before.binary, err = filepath.Abs(l.before); err != nil {
		return err
	}
	version, err := exec.CommandContext(ctx, before.binary, "--version").Output()
	if err != nil {
		return fmt.Errorf("-before: %w", err)
	}
	t := &changes{lab: l}
	for _, sc := range scenarios(l.quick) {
		t.add(ctx, &sc, &before, now)
	}
	for _, sc := range durableScenarios() {
		name := sc.name
		for _, sync := range syncs {
			sc.name = "sync " + sync + ", " + name
			t.add(ctx, &sc, before.withSync(sync), now.withSync(sync))
		}
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	_, err = fmt.Printf(beforePage, firstLine(string(version)), now.version,
		l.machine(), &t.text, meanChange(t.ofMedians), meanChange(t.inPairs), t.worse)
	return err
}

const beforePage = `# Beside an earlier build

Written by ` + "`make compare COMPARE=\"-before FILE\"`" + `. Before: %s. Now: %s.

Figures are medians, and less is better. The spread is the range of the earlier build's runs. In
each round both builds run one after the other, and "in pairs" is the median of the changes within
the rounds. It depends less on a machine whose speed changes.

%s
| scenario | figure | before | now | change | in pairs | spread |
|---|---|--:|--:|--:|--:|--:|
%s
Geometric mean of the changes: %+.1f %%, in pairs %+.1f %%. Rows that are worse by more than their
spread: %d.
`

// changes is the table of beforePage.
type changes struct {
	*lab
	text               strings.Builder
	ofMedians, inPairs []float64 // the ratios of all rows
	worse              int
}

// meanChange returns the geometric mean of ratios, as a change in percent.
func meanChange(ratios []float64) float64 {
	var sum float64
	for _, r := range ratios {
		sum += math.Log(r)
	}
	return 100 * math.Expm1(sum/float64(len(ratios)))
}

// ratioInPairs returns the median of the ratios within the rounds in which both runs went well.
func ratioInPairs(before, now []outcome, m metric) (float64, bool) {
	var ratios []float64
	for i := range min(len(before), len(now)) {
		if v := valuesOf([]outcome{before[i], now[i]}, m); len(v) == 2 {
			ratios = append(ratios, v[1]/v[0])
		}
	}
	return medianOf(ratios)
}

// add measures a scenario with two builds. Each of them is the first one in every second round.
func (t *changes) add(ctx context.Context, sc *scenario, builds ...*peer) {
	if !strings.Contains(sc.name, t.only) || sc.repeat == onceTogether {
		return
	}
	var all [2][]outcome
	for n := 0; n < 2*t.rounds && ctx.Err() == nil; n++ {
		i := (n + n/2) % 2
		all[i] = append(all[i], t.measure(ctx, builds[i], sc))
	}
	for _, m := range sc.metrics {
		if m.countsFaults {
			continue // A count that is mostly 0 has no change in percent.
		}
		values := valuesOf(all[0], m)
		before, _ := medianOf(values) // sorts them
		now, _ := median(all[1], m)
		cells := "failed: " + troubleOf(append(all[0], all[1]...)) + " | | | |"
		if paired, ok := ratioInPairs(all[0], all[1], m); ok {
			spread := (values[len(values)-1] - values[0]) / before
			t.ofMedians, t.inPairs = append(t.ofMedians, now/before), append(t.inPairs, paired)
			if now/before-1 > spread {
				t.worse++
			}
			cells = fmt.Sprintf("%s | %s | %+.1f %% | %+.1f %% | %.0f %%",
				figure(before), figure(now), 100*(now/before-1), 100*(paired-1), 100*spread)
		}
		row := fmt.Sprintf("| %s | %s, %s | %s |\n", sc.name, m.name, m.unit, cells)
		t.text.WriteString(row)
		fmt.Fprint(t.log, row)
	}
}
