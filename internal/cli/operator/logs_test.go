package operator

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/observe/logs"
)

// linesAt returns lines with these numbers, of a broker that has logged them at one second.
func linesAt(second int64, numbers ...uint64) (lines []logs.Line) {
	for _, n := range numbers {
		lines = append(lines, logs.Line{Seq: n, Time: time.Unix(second, 0)})
	}
	return lines
}

func TestFollowingALogNoticesGapsAndRestarts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer    []logs.Line
		restarted bool
		news      int
		missed    uint64
	}{
		"nothing new":               {answer: linesAt(1, 5)},
		"two new lines":             {answer: linesAt(1, 5, 6, 7), news: 2},
		"gaps":                      {answer: linesAt(1, 8, 10), news: 2, missed: 3},
		"a restart with few lines":  {restarted: true},
		"a restart with more lines": {answer: linesAt(2, 5, 6), restarted: true},
	} {
		var position logPosition
		position.advance(linesAt(1, 4, 5))
		if restarted := position.isOfEarlierRun(c.answer); restarted != c.restarted {
			t.Errorf("%s: restarted is %v", name, restarted)
		}
		if c.restarted {
			continue
		}
		if news, missed := position.advance(c.answer); len(news) != c.news || missed != c.missed {
			t.Errorf("%s: %d new lines, %d missed", name, len(news), missed)
		}
	}
}

func TestALogLineCannotControlTheTerminal(t *testing.T) {
	t.Parallel()
	at := time.Unix(1_800_000_000, 0)
	for text, want := range map[string]string{
		"1800000000: a\x1b[2J": at.Format(time.DateTime) + `: "a\x1b[2J"`,
		"2027011508: a":        "2027011508: a", // This is log_timestamp_format %Y%m%d%H.
		`{"msg":"a: b"}`:       `{"msg":"a: b"}`,
	} {
		if got := readableLine(logs.Line{Time: at, Text: text}); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
