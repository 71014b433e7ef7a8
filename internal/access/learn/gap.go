package learn

import (
	"slices"
	"time"
)

// maxGaps is how many gaps a node keeps of one period. The oldest ones are joined beyond that.
const maxGaps = 5

// A Gap is a time whose results a node has lost.
type Gap struct {
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
}

// DescribeGaps returns a sentence for each gap.
func DescribeGaps(gaps []Gap) []string {
	sentences := []string{}
	for _, g := range gaps {
		sentences = append(sentences, "Incomplete: what a node saw from "+
			g.From.UTC().Format(time.DateTime)+" to "+g.Until.UTC().Format(time.DateTime)+
			" UTC is missing, because it crashed or has saved nothing of that time.")
	}
	return sentences
}

// gapsOf returns the gaps of a period that this process sees for the first time. savedBegan and
// savedGaps are what saved has about that kind of period.
func (l *Learner) gapsOf(p Period, saved *savedScope, savedBegan time.Time, savedGaps []Gap) []Gap {
	lost := Gap{From: saved.Interim, Until: l.created}
	gaps := slices.Clone(savedGaps)
	if !p.Began.Equal(savedBegan) {
		lost.From, gaps = p.Began, nil
	}
	if p.Until.Before(lost.Until) {
		lost.Until = p.Until
	}
	if lost.From.IsZero() || !lost.From.Before(lost.Until) {
		return gaps
	}
	gaps = append(gaps, lost)
	if len(gaps) > maxGaps {
		gaps[1].From = gaps[0].From
		gaps = gaps[1:]
	}
	return gaps
}
