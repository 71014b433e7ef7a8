package history_test

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/metrics/history"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

var (
	start  = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	levels = []history.Level{
		{Step: time.Second, Rows: 90},
		{Step: 10 * time.Second, Rows: 60, Stored: true},
		{Step: time.Minute, Rows: 100, Stored: true},
	}
)

// feed adds the rows of a process that runs from one moment to another. The series x is the time in
// seconds since start, and y is 1.
func feed(h *history.History, from, to time.Duration) {
	for t := from + time.Second; t <= to; t += time.Second {
		for i, l := range levels {
			if t%l.Step == 0 {
				at := start.Add(t)
				h.Add(i, at.Add(-l.Step), at, []float32{float32(t.Seconds()), 1})
			}
		}
	}
}

// show returns a range of x as text, with - for a gap.
func show(h *history.History, from, to time.Duration, points int) string {
	r := h.Range([]string{"x"}, start.Add(from), start.Add(to), points)
	text := fmt.Sprintf("%v+%v:", r.From.Sub(start), r.Step.Seconds())
	for _, v := range r.Series["x"] {
		if math.IsNaN(float64(v)) {
			text += " -"
		} else {
			text += fmt.Sprintf(" %v", v)
		}
	}
	return text
}

func expect(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestTheResolutionFitsTheNumberOfPoints(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y"}, levels)
	feed(h, 0, 10*time.Minute)
	expect(t, show(h, 595*time.Second, 10*time.Minute, 100), "9m56s+1: 596 597 598 599 600")
	// two seconds each, and each the average
	expect(t, show(h, 590*time.Second, 10*time.Minute, 5), "9m52s+2: 591.5 593.5 595.5 597.5 599.5")
	expect(t, show(h, 9*time.Minute, 10*time.Minute, 6), "9m10s+10: 550 560 570 580 590 600")
	expect(t, show(h, 0, 10*time.Minute, 5), "2m0s+120: 90 210 330 450 570")

	young := history.New([]string{"x", "y"}, levels)
	feed(young, 5*time.Minute, 10*time.Minute) // it begins in the middle of a step
	expect(t, show(young, -10*time.Minute, 10*time.Minute, 2), "0s+600: - 480")
}

func TestWhatIsTooOldForOneLevelComesFromTheNext(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y"}, levels)
	feed(h, 0, 15*time.Minute)
	// the seconds of the last 90 are kept
	expect(t, show(h, 805*time.Second, 815*time.Second, 10),
		"13m26s+1: 810 810 810 810 810 811 812 813 814 815")
	// ten minutes at ten seconds are kept, and then minutes
	expect(t, show(h, 270*time.Second, 320*time.Second, 5), "4m40s+10: 300 300 300 310 320")
}

func TestTheTimeBeforeTheFirstRowIsAGapThoughLongerRowsHaveItToo(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y"}, levels)
	feed(h, 7*time.Second, 70*time.Second)
	expect(t, show(h, 0, 10*time.Second, 10), "1s+1: - - - - - - - 8 9 10")
}

func TestTheTimeBeforeTheFirstStartIsAGapAfterARestart(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	var h *history.History
	for _, began := range []time.Duration{30 * time.Second, 100 * time.Second} {
		h = history.New([]string{"x", "y"}, levels)
		if err := h.Open(path, start); err != nil {
			t.Fatal(err)
		}
		feed(h, began, began+40*time.Second)
		if err := h.Save(); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, show(h, 26*time.Second, 32*time.Second, 6), "27s+1: - - - - 40 40")
}

func TestGapsStayGaps(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y"}, levels)
	feed(h, 0, time.Minute)
	feed(h, 2*time.Minute, 150*time.Second)
	expect(t, show(h, 40*time.Second, 150*time.Second, 11),
		"50s+10: 50 60 - - - - - - 130 140 150")
	text, err := json.Marshal(h.Range([]string{"y", "z"}, start.Add(50*time.Second),
		start.Add(80*time.Second), 3).Series)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, string(text), `{"y":[1,null,null]}`)
	expect(t, show(history.New([]string{"x"}, levels), 0, time.Second, 1), "1s+1: -")
}

func TestAnyTimesMayBeAskedFor(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y"}, levels)
	feed(h, 0, time.Minute)
	year := func(y int) time.Time { return time.Date(y, 1, 1, 0, 0, 0, 0, time.UTC) }
	for _, test := range []struct {
		from, to time.Time
		points   int
	}{
		{year(1), year(9999), 1},
		{year(1), year(9999), math.MaxInt},
		{year(9999), year(1), 5},
		{time.Unix(-1<<62, 0), time.Unix(1<<62, 0), 3},
		{start, start, 0},
		{start, start, -1},
	} {
		c := h.Range([]string{"x"}, test.from, test.to, test.points)
		if n := len(c.Series["x"]); n > min(max(test.points, 1), 10_000) {
			t.Errorf("%v: %d points of %v", test, n, c.Step)
		}
	}
}

func TestTheClockMayBePutBack(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y"}, levels)
	feed(h, 0, 60*time.Second)
	feed(h, 30*time.Second, 40*time.Second) // the rows of ten seconds again
	expect(t, show(h, 38*time.Second, 42*time.Second, 4), "39s+1: 39 40 41 42")
	feed(h, -time.Hour, -time.Hour+2*time.Second) // further than seconds are kept
	expect(t, show(h, -time.Hour, -time.Hour+3*time.Second, 3), "-59m59s+1: -3599 -3598 -")
	h.Add(0, time.Unix(8, 0), time.Unix(9, 0), []float32{1, 1}) // no clock says that
	expect(t, show(h, -time.Hour, -time.Hour+2*time.Second, 2), "-59m59s+1: -3599 -3598")
}

func TestAClockThatWasPutBackDoesNotSaveAllLaterRowsAgain(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	h := open(t, path, "x", "y")
	feed(h, 0, 5*time.Minute)
	save(t, h)
	before := len(testenv.ReadFile(t, path))
	h.Add(1, start, start.Add(10*time.Second), []float32{77, 1})
	save(t, h)
	if added := len(testenv.ReadFile(t, path)) - before; added != 24 {
		t.Errorf("%d bytes for one row", added)
	}
	expect(t, show(open(t, path, "x", "y"), 0, 20*time.Second, 2), "10s+10: 77 20")
}

func TestARowOfAnEarlierReleaseCoversItsWholeStep(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	h := open(t, path, "x", "y")
	feed(h, 0, 10*time.Second)
	save(t, h)
	h = open(t, path, "x", history.Recorded)
	h.Add(1, start.Add(10*time.Second), start.Add(20*time.Second), []float32{40, 5})
	c := h.Range([]string{"x", history.Recorded}, start, start.Add(20*time.Second), 1)
	expect(t, fmt.Sprint(c.Series), "map[recorded_seconds:[15] x:[20]]")
}

func TestRowsThatLackARateAddNothingToItsCount(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", "y", history.Recorded}, levels, "x")
	h.Add(1, start, start.Add(10*time.Second), []float32{float32(math.NaN()), 1, 10})
	h.Add(1, start.Add(10*time.Second), start.Add(20*time.Second), []float32{3, 1, 5})
	c := h.Range([]string{"x", history.Recorded}, start, start.Add(20*time.Second), 1)
	expect(t, fmt.Sprint(c.Series), "map[recorded_seconds:[15] x:[1]]")
}

func TestALineEndsWhereItsLastRowWasSaved(t *testing.T) {
	t.Parallel()
	h := history.New([]string{"x", history.Recorded}, levels, "x")
	h.Add(1, start, start.Add(10*time.Second), []float32{1, 10})
	h.Add(1, start.Add(10*time.Second), start.Add(20*time.Second), []float32{2, 3})
	expect(t, show(h, 9*time.Second, 15*time.Second, 6), "10s+1: 1 2 2 2 - -")
}

func TestALineEndsAtACrashThoughTheNextRunBeginsSoon(t *testing.T) {
	t.Parallel()
	for restart, want := range map[time.Duration]string{
		17 * time.Second: "10s+1: 1 2 2 2 - - - - 2 2 2 2 2 2",
		22 * time.Second: "10s+1: 1 2 2 2 - - - - - - - - - 2",
	} {
		h := history.New([]string{"x", history.Recorded}, levels, "x")
		h.Add(1, start, start.Add(10*time.Second), []float32{1, 10})
		h.Add(1, start.Add(10*time.Second), start.Add(20*time.Second), []float32{2, 3})
		h.AddStart(start.Add(restart))
		for at := restart; at < 30*time.Second; at += time.Second {
			h.Add(0, start.Add(at), start.Add(at+time.Second), []float32{2, 1})
			begin := start.Add(at.Truncate(10 * time.Second))
			end, seconds := begin.Add(10*time.Second), float32(1)
			if before := h.Row(1, end)[1]; before > 0 {
				seconds += before
			}
			h.Add(1, begin, end, []float32{2, seconds})
		}
		expect(t, show(h, 9*time.Second, 23*time.Second, 14), want)
	}
}

// open returns a history with a file.
func open(t *testing.T, path string, names ...string) *history.History {
	t.Helper()
	h := history.New(names, levels)
	if err := h.Open(path, start); err != nil {
		t.Fatal(err)
	}
	return h
}

func save(t *testing.T, h *history.History) {
	t.Helper()
	if err := h.Save(); err != nil {
		t.Fatal(err)
	}
}

func TestTheHistoryOutlivesTheProcess(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	h := open(t, path, "x", "y")
	for i := range 10 { // more rows than are kept, so that the file is written anew
		feed(h, time.Duration(i)*10*time.Minute, time.Duration(i+1)*10*time.Minute)
		save(t, h)
	}
	info, err := os.Stat(path)
	if err != nil || info.Size() > (2*160+70)*24+100 {
		t.Errorf("%d bytes, %v", info.Size(), err)
	}
	h = open(t, path, "x", "y")
	feed(h, 101*time.Minute, 102*time.Minute)
	expect(t, show(h, 99*time.Minute+30*time.Second, 101*time.Minute+20*time.Second, 11),
		"1h39m40s+10: 5980 5990 6000 - - - - - - 6070 6080")
	expect(t, show(h, 5*time.Minute, 8*time.Minute, 3), "6m0s+60: 360 420 480")
	save(t, h)

	// another version has other series
	h = open(t, path, "new", "x")
	expect(t, show(h, 99*time.Minute+50*time.Second, 100*time.Minute, 1), "1h40m0s+10: 6000")
	save(t, h)
	h = open(t, path, "x", "new")
	expect(t, show(h, 101*time.Minute+50*time.Second, 102*time.Minute, 1), "1h42m0s+10: 6120")
}

func TestADamagedFileIsReadUpToTheDamage(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	h := open(t, path, "x", "y")
	feed(h, 0, 30*time.Second)
	save(t, h)
	whole := testenv.ReadFile(t, path)
	flipped := []byte(string(whole))
	flipped[len(flipped)-1] ^= 1
	for name, data := range map[string][]byte{
		"cut": whole[:len(whole)-3], "changed": flipped,
		"zeros": append(whole[:len(whole)-24:len(whole)-24], make([]byte, 24)...),
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "history")
			testenv.WriteFile(t, path, data)
			for _, want := range []string{"10s+10: 10 20 -", "10s+10: 10 20 -"} {
				h := open(t, path, "x", "y")
				expect(t, show(h, 0, 30*time.Second, 3), want)
				save(t, h) // mends it
			}
		})
	}
}

func TestAnotherFileIsReplaced(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "history")
	servertest.Write(t, path, "shopping list\n")
	h := history.New([]string{"x", "y"}, levels)
	refusal := h.Open(path, start)
	if refusal == nil || !strings.Contains(refusal.Error(), "is not the history") {
		t.Errorf("got %v", refusal)
	}
	feed(h, 0, 10*time.Second)
	save(t, h)
	expect(t, show(open(t, path, "x", "y"), 0, 10*time.Second, 1), "10s+10: 10")
}

func TestMemoryIsTakenWhenItIsNeeded(t *testing.T) {
	names := make([]string, 50)
	for i := range names {
		names[i] = fmt.Sprint(i)
	}
	var h *history.History
	long := []history.Level{{Step: time.Second, Rows: 10_000}}
	if n := testing.Benchmark(func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			h = history.New(names, long)
			h.Add(0, start, start.Add(time.Second), make([]float32, len(names)))
		}
	}).AllocedBytesPerOp(); n > 30_000 {
		t.Errorf("%d bytes for one row", n)
	}
}

func TestARunWithAClockFarAheadLeavesTheHistoryAsItWas(t *testing.T) {
	t.Parallel()
	const ahead = 400 * 24 * time.Hour
	path := filepath.Join(t.TempDir(), "history")
	for _, began := range []time.Duration{0, ahead} {
		h := history.New([]string{"x", "y"}, levels)
		if err := h.Open(path, start.Add(began)); err != nil {
			t.Fatal(err)
		}
		feed(h, began, began+20*time.Second)
		save(t, h)
	}
	expect(t, show(open(t, path, "x", "y"), 0, 20*time.Second, 2), "10s+10: 10 20")
}
