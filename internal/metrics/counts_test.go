package metrics

import (
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/metrics/history"
)

const day = 24 * time.Hour

// midnight is the beginning of a step of each level.
var midnight = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

// process is one run of a recorder, with a clock and numbers that the test sets.
type process struct {
	*recorder
	now   time.Time
	stats broker.Stats
}

func startProcess(t *testing.T, folder string, at time.Time) *process {
	t.Helper()
	source := newTree(t, nil).source
	source.queues = &queues{}
	s := source.newSample()
	s.takeAll(at)
	p := &process{now: at}
	p.recorder = &recorder{
		history: newHistory(), reader: newReader(), log: slog.New(slog.DiscardHandler),
		sample: func() *sample {
			s.Stats = p.stats
			return &s
		},
	}
	p.open(folder, at)
	p.begin(at)
	return p
}

// pass lets so many seconds go by. Each reading is a little late, as on a real machine.
func (p *process) pass(seconds int) {
	for range seconds {
		delay := time.Duration(p.now.Unix()%7) * 20 * time.Millisecond
		p.now = p.now.Truncate(time.Second).Add(time.Second + delay)
		p.tick(p.now)
	}
}

func (p *process) drop(count int64) { p.stats.Dropped[broker.DropQueueFull] += count }

// countOf adds up a rate of a chart.
func countOf(c Chart, name string) (count float64) {
	for i, rate := range c.Series[name].Numbers {
		if !math.IsNaN(float64(rate)) {
			count += float64(rate) * float64(c.Series[history.Recorded].Numbers[i])
		}
	}
	return count
}

// chartOf returns a series up to the present, in the way that the API does.
func (p *process) chartOf(length time.Duration, points int, name string) Chart {
	part := &Part{history: p.history}
	q := chartQuery{[]string{name, history.Recorded}, p.now.Add(-length), p.now, points}
	q = part.untilOpenBucket(q, p.now)
	return part.chart(q.Names, q.From, q.To, q.Points)
}

// expectDrops checks the ranges from a length on, each with buckets that suit the levels and with
// buckets that cut their rows.
func (p *process) expectDrops(t *testing.T, shortest time.Duration, want float64) {
	t.Helper()
	for _, length := range []time.Duration{15 * time.Minute, time.Hour, day, 7 * day, 30 * day} {
		for _, points := range []int{1, 300, 720, 900, 2000} {
			got := countOf(p.chartOf(length, points, "messages_dropped"), "messages_dropped")
			if length >= shortest && math.Abs(got-want) > 0.01 {
				t.Errorf("%v in %d points has %v drops, want %v", length, points, got, want)
			}
		}
	}
}

func TestEachRangeHasTheAverageOfAGauge(t *testing.T) {
	t.Parallel()
	p := startProcess(t, t.TempDir(), midnight)
	p.stats.Connections = 7
	p.pass(197)
	p.stats.Connections = 3007
	p.pass(3)
	for _, length := range []time.Duration{15 * time.Minute, time.Hour, day, 7 * day, 30 * day} {
		mean := countOf(p.chartOf(length, 300, "connections"), "connections") / 200
		if math.Abs(mean-52) > 0.01 {
			t.Errorf("%v has a mean of %v connections, want 52", length, mean)
		}
	}
}

func TestEachRangeCountsTheDropsAroundARestart(t *testing.T) {
	t.Parallel()
	for _, down := range []time.Duration{0, 2 * time.Second, time.Minute, 6 * time.Minute} {
		t.Run(fmt.Sprint("down for ", down), func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			p := startProcess(t, folder, midnight.Add(63500*time.Millisecond))
			p.drop(100)
			p.pass(1)
			p.expectDrops(t, 0, 100)
			p.pass(18)
			p.drop(7) // These fall into a second that never ends.
			p.finish(p.now)

			p = startProcess(t, folder, p.now.Add(down))
			p.expectDrops(t, 0, 107)
			p.drop(30)
			p.pass(1)
			p.expectDrops(t, 0, 137)
			p.pass(300)
			p.expectDrops(t, 0, 137)
			p.finish(p.now)
			startProcess(t, folder, p.now).expectDrops(t, 0, 137)
		})
	}
}

func TestDropsAreCountedOnceWhereALevelEnds(t *testing.T) {
	t.Parallel()
	p := startProcess(t, t.TempDir(), midnight)
	for range 20 {
		p.drop(3)
		p.pass(1)
	}
	p.pass(875)
	for range 30 { // The seconds with the drops leave the first level.
		p.pass(1)
		got := countOf(p.chartOf(1000*time.Second, 1000, "messages_dropped"), "messages_dropped")
		if math.Abs(got-60) > 0.01 {
			t.Fatalf("%v drops at %v", got, p.now)
		}
	}
}

func TestALateReadingLosesNoDrops(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{3 * time.Second, 40 * time.Second} {
		p := startProcess(t, t.TempDir(), midnight)
		p.pass(8)
		p.drop(11)
		p.now = p.now.Add(delay)
		p.pass(5)
		p.expectDrops(t, 0, 11)
	}
}

func TestABurstOfDropsOutlivesACrash(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	p := startProcess(t, folder, midnight)
	p.drop(137)
	p.pass(65)
	p.drop(100)
	p.pass(2)
	startProcess(t, folder, p.now.Add(36*time.Second)).expectDrops(t, 0, 237)
}

func TestDropsCauseOnlyAFewMoreWrites(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	p := startProcess(t, folder, midnight)
	writes, size := 0, int64(0)
	for second := range 3600 {
		if second%2 == 0 {
			p.drop(1)
		}
		p.pass(1)
		info, err := os.Stat(filepath.Join(folder, HistoryFile))
		if err != nil {
			t.Fatal(err)
		}
		if info.Size() != size {
			writes, size = writes+1, info.Size()
		}
	}
	if writes < 60 || writes > 72 {
		t.Errorf("%d writes in an hour", writes)
	}
}

func TestANewBrokerHasItsGaugesAndTrueRatesInALongRange(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	p := startProcess(t, folder, midnight.Add(time.Minute))
	p.stats.Connections = 22
	for range 5 {
		p.drop(2)
		p.pass(1)
	}
	p.stats.Connections = 0 // The broker disconnects its clients when it stops.
	p.finish(p.now)
	p = startProcess(t, folder, p.now)
	for name, want := range map[string]float32{"connections": 22, "messages_dropped": 2} {
		numbers := p.chartOf(30*day, 720, name).Series[name].Numbers
		if got := numbers[len(numbers)-1]; got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}

func TestTheHistoryAnswersWithTheOpenBucketAndNamesUnknownSeries(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		<-time.After(time.Until(midnight))
		p := record(t, "", 65*time.Second)
		p.cluster = &nodes{Nodes: fanout.New(nil, nil)}
		series := []string{"retained_messages", "nonsense", "a,b"}
		in := &historyQuery{Series: series, From: time.Now().Add(-7 * day), Points: 672}
		out, err := p.answerHistory(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		c := out.Body
		numbers := c.Series["retained_messages"].Numbers
		if len(numbers) != 672 || numbers[671] != 1 || c.Step != 900 {
			t.Fatalf("%d numbers of %v s, ending with %v", len(numbers), c.Step, numbers[670:])
		}
		if end := c.From.Add(671 * 15 * time.Minute); !end.Equal(midnight.Add(15 * time.Minute)) {
			t.Errorf("the last bucket ends at %v", end)
		}
		if !slices.Equal(c.Unknown, series[1:]) || len(c.Starts) != 1 {
			t.Errorf("unknown are %q, and the starts are %v", c.Unknown, c.Starts)
		}
	})
}

func TestAClusterCountsTheDropsOfNodesThatRanForDifferentTimes(t *testing.T) {
	t.Parallel()
	a := startProcess(t, t.TempDir(), midnight)
	a.drop(10)
	a.pass(100)
	b := startProcess(t, t.TempDir(), midnight.Add(95*time.Second))
	b.drop(20)
	b.pass(5)
	names := []string{"messages_dropped", history.Recorded}
	for _, points := range []int{4, 30, 3600} {
		var answers []fanout.Answer[*packedChart]
		for _, p := range []*process{b, a} {
			c := p.history.Range(names, midnight, midnight.Add(time.Hour), points)
			answers = append(answers, fanout.Answer[*packedChart]{Value: pack(c)})
		}
		got := countOf(joinCharts(answers, names, nil), "messages_dropped")
		if math.Abs(got-30) > 0.01 {
			t.Errorf("%d points have %v drops", points, got)
		}
	}
}

func TestANodeWithoutRecordedSecondsAddsItsRate(t *testing.T) {
	t.Parallel()
	older := history.Chart{Series: map[string]history.Numbers{"messages_sent": {2}}}
	newer := history.Chart{
		Series: map[string]history.Numbers{"messages_sent": {3}, history.Recorded: {40}},
	}
	answers := []fanout.Answer[*packedChart]{{Value: pack(older)}, {Value: pack(newer)}}
	c := joinCharts(answers, []string{"messages_sent", history.Recorded}, nil)
	if got := countOf(c, "messages_sent"); got != 5*40 {
		t.Errorf("got %v", c.Series)
	}
}
