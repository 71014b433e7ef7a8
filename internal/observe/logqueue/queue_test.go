package logqueue_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/observe/logqueue"
)

// sink keeps lines. If stall is set, WriteLine waits until it is closed.
type sink struct {
	stall   chan struct{}
	mu      sync.Mutex // guards the following fields
	failing error
	lines   []string
}

func (s *sink) WriteLine(level slog.Level, line []byte) error {
	if s.stall != nil {
		<-s.stall
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failing != nil {
		return s.failing
	}
	s.lines = append(s.lines, level.String()+" "+string(line))
	return nil
}

// losses are the lost lines that a queue has reported.
type losses struct {
	lines  int
	causes []error
}

func (l *losses) add(n int, cause error) {
	l.lines += n
	l.causes = append(l.causes, cause)
}

func TestLinesKeepOrderAndLevel(t *testing.T) {
	t.Parallel()
	var s sink
	var l losses
	q := logqueue.New(&s, l.add)
	line := []byte("a\n")
	_ = q.WriteLine(slog.LevelInfo, line)
	copy(line, "b")
	_ = q.WriteLine(slog.LevelError, line)
	if err := q.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(s.lines, ""); got != "INFO a\nERROR b\n" {
		t.Errorf("got %q", got)
	}
	_ = q.WriteLine(slog.LevelInfo, []byte("c\n"))
	if err := q.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	_ = q.WriteLine(slog.LevelInfo, []byte("late\n"))
	if err := errors.Join(q.Flush(t.Context()), q.Close(t.Context())); err != nil ||
		len(s.lines) != 3 || l.lines != 0 {
		t.Errorf("%v, lines %q, lost %d", err, s.lines, l.lines)
	}
}

// Lines above the limit are lost. The queue reports that when the sink works again.
func TestAStalledSinkDoesNotBlockWriters(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sink{stall: make(chan struct{})}
		var l losses
		q := logqueue.New(&s, l.add)
		const lines, size = 5000, 1000
		for range lines {
			_ = q.WriteLine(slog.LevelInfo, []byte(strings.Repeat("x", size-1)+"\n"))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := q.Flush(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("flush of a queue that stalls: %v", err)
		}
		close(s.stall)
		if err := q.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if n := len(s.lines); n+l.lines != lines || n > 2*logqueue.MaxBytes/size ||
			n < logqueue.MaxBytes/size/2 || l.causes[0] != nil {
			t.Errorf("%d lines of %d written, %d lost: %v", n, lines, l.lines, l.causes)
		}
		if err := q.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A full disk, for example, refuses lines.
func TestLinesThatTheSinkRefusedAreReportedAfterwards(t *testing.T) {
	t.Parallel()
	full := errors.New("disk full")
	s := sink{failing: full}
	told := make(chan string, 10)
	q := logqueue.New(&s, func(n int, cause error) { told <- fmt.Sprint(n, cause) })
	for range 3 {
		_ = q.WriteLine(slog.LevelInfo, []byte("lost\n"))
		_ = q.Flush(t.Context())
	}
	s.mu.Lock()
	s.failing = nil
	s.mu.Unlock()
	_ = q.WriteLine(slog.LevelInfo, []byte("written\n"))
	if got, want := <-told, fmt.Sprint(3, full); got != want {
		t.Errorf("told %q, want %q", got, want)
	}
	if err := q.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

// The log may continue with another destination, which should then contain the report.
func TestLostLinesAreReportedAtClose(t *testing.T) {
	t.Parallel()
	full := errors.New("disk full")
	s := sink{failing: full}
	told := make(chan string, 1)
	q := logqueue.New(&s, func(n int, cause error) { told <- fmt.Sprint(n, cause) })
	for range 3 {
		_ = q.WriteLine(slog.LevelInfo, []byte("lost\n"))
	}
	if err := q.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	select {
	case got := <-told:
		if want := fmt.Sprint(3, full); got != want {
			t.Errorf("told %q, want %q", got, want)
		}
	default:
		t.Error("nobody is told")
	}
}

func TestAnOwnerLeavesRoomForTheOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := sink{stall: make(chan struct{})}
		var l losses
		q := logqueue.New(&s, l.add)
		_ = q.WriteLine(slog.LevelInfo, []byte("first\n"))
		synctest.Wait()
		long := strings.Repeat("x", 1000)
		for range 2000 {
			_ = q.WriteLineOf("greedy", slog.LevelInfo, []byte(long))
		}
		_ = q.WriteLineOf("quiet", slog.LevelInfo, []byte("quiet"+long))
		close(s.stall)
		if err := q.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		last := s.lines[len(s.lines)-1]
		if !strings.HasPrefix(last, "INFO quiet") || l.lines+len(s.lines) != 2002 {
			t.Errorf("%d lines are lost, and the last of %d is %.20s", l.lines, len(s.lines), last)
		}
	})
}

// textSink keeps the text of each call.
type textSink struct{ sink }

func (s *textSink) WriteLines(text []byte) error { return s.WriteLine(slog.LevelInfo, text) }

func TestWaitingLinesShareAWriteThatAPipeKeepsWhole(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := textSink{sink{stall: make(chan struct{})}}
		var l losses
		q := logqueue.New(&s, l.add)
		short, long := strings.Repeat("s", 1999)+"\n", strings.Repeat("l", 4999)+"\n"
		for _, line := range []string{"first\n", short, short, short, long, short} {
			_ = q.WriteLine(slog.LevelInfo, []byte(line))
			synctest.Wait()
		}
		close(s.stall)
		if err := q.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		want := []string{"first\n", short + short, short, long, short}
		for i := range want {
			want[i] = "INFO " + want[i]
		}
		if !slices.Equal(s.lines, want) || l.lines != 0 {
			t.Errorf("got the writes %.20q, and lost %d lines", s.lines, l.lines)
		}
	})
}
