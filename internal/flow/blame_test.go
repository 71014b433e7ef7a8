package flow

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// scripted is a broker with one action, whose target answers as a test says. Its time is not real.
type scripted struct {
	t     *testing.T
	b     *broker.Broker
	flows *Flows
	file  string
	log   testenv.Buffer
	whole bool // one error fails the batch, as in a transaction

	mu       sync.Mutex
	answer   func(record string) error
	got      []string
	attempts int
}

func script(t *testing.T, keys string, answer func(string) error, play func(s *scripted)) {
	t.Helper()
	for _, whole := range []bool{false, true} {
		file := filepath.Join(t.TempDir(), "flows.toml")
		synctest.Test(t, func(t *testing.T) {
			s := &scripted{t: t, b: broker.Make(), file: file, whole: whole, answer: answer}
			log := slog.New(slog.NewTextHandler(&s.log, nil))
			s.flows = New(Options{Log: log, Broker: s.b, Changed: func() {}})
			s.load(keys)
			var o broker.Options
			s.flows.AddHooks(&o)
			if err := errors.Join(s.b.Start(o), s.flows.Start()); err != nil {
				t.Fatal(err)
			}
			defer func() {
				ctx := context.Background()
				if err := errors.Join(s.flows.Close(ctx), s.b.Shutdown(ctx)); err != nil {
					t.Error(err)
				}
			}()
			play(s)
		})
	}
}

// load is a reload, after which the action has some more keys.
func (s *scripted) load(keys string) {
	text := "[connector.c]\ntype = 'file'\npath = 'none'\n[flow.f]\n" +
		`sql = "FOREACH split(payload, ' ') DO item FROM 'a'"` +
		"\n[[flow.f.action]]\nconnector = 'c'\n" + keys
	servertest.Write(s.t, s.file, text)
	file, err := load(s.file, s.flows.o.Network)
	if err != nil {
		s.t.Fatal(err)
	}
	file.Flows["f"].Actions[0].Action = s
	s.flows.change(func(next *inForce) { next.file = file })
}

func (*scripted) Most() int { return 50 }

func (*scripted) Make(_ *lang.Message, o lang.Output) (sink.Record, error) {
	text, err := o.AppendJSON(nil)
	return strings.Split(string(text), `"`)[3], err
}

func (s *scripted) Send(_ context.Context, all []sink.Record) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.attempts++
	results, before := make(sink.Results, len(all)), len(s.got)
	for i, r := range all {
		if results[i] = s.answer(r.(string)); results[i] == nil {
			s.got = append(s.got, r.(string))
		} else if s.whole {
			s.got = s.got[:before]
			return results[i]
		}
	}
	return results.Err()
}

func (s *scripted) mend() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answer = func(string) error { return nil }
}

// publish publishes n payloads with a prefix and a number, one in each millisecond.
func (s *scripted) publish(qos byte, prefix string, n int) (all []string) {
	for i := range n {
		all = append(all, fmt.Sprint(prefix, i))
		m := &store.Message{Topic: "a", Payload: []byte(all[i]), QoS: qos}
		if err := s.b.Publish(m); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
	return all
}

// after lets time pass, and checks the status and what the target has.
func (s *scripted) after(d time.Duration, state State, queue, letters int, want ...string) Status {
	s.t.Helper()
	time.Sleep(d)
	synctest.Wait()
	f := s.flows.List()[0]
	if a := f.Actions[0]; a.State != state || a.Queue != queue || f.Letters != letters {
		s.t.Fatalf("whole %v: %+v, want %s, %d queued, %d letters",
			s.whole, f, state, queue, letters)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !slices.Equal(s.got, want) {
		s.t.Fatalf("whole %v: the target has %.300s, want %.300s", s.whole,
			fmt.Sprint(s.got), fmt.Sprint(want))
	}
	return f
}

// failing returns a target that fails the records with a prefix.
func failing(prefix string, mark func(error) error) func(string) error {
	return func(r string) error {
		if strings.HasPrefix(r, prefix) {
			return mark(fmt.Errorf("error 404: %q is not wanted, request %s", r, r))
		}
		return nil
	}
}

func plain(err error) error { return err }

func TestABadRecordRepeatsNoOther(t *testing.T) {
	script(t, "", failing("bad", sink.Permanent), func(s *scripted) {
		s.publish(1, "a bad b", 1)
		want := append([]string{"a", "b0"}, s.publish(1, "c", 99)...)
		s.publish(1, "bad", 1)
		s.after(2*linger, Running, 0, 2, want...)
	})
}

func TestOnlyWhatWasThrottledIsSentAgainAfterThePause(t *testing.T) {
	throttle := func(err error) error { return sink.Throttled(err, time.Minute) }
	script(t, "", failing("late", throttle), func(s *scripted) {
		s.whole = false
		s.publish(1, "a late", 1)
		s.after(time.Second, Failing, 1, 0, "a")
		s.mend()
		s.after(58*time.Second, Failing, 1, 0, "a")
		s.after(2*time.Second, Running, 0, 0, "a", "late0")
	})
}

func TestMessagesWaitInOrderWhileTheTargetTakesNone(t *testing.T) {
	for _, mark := range []func(error) error{sink.Permanent, sink.Doubtful, plain} {
		script(t, "", failing("", mark), func(s *scripted) {
			want := s.publish(1, "m", 300)
			s.after(time.Hour, Failing, 300, 0)
			s.mend()
			want = append(want, s.publish(1, "n", 3)...)
			s.after(time.Minute, Running, 0, 0, want...)
		})
	}
}

func TestNoBadMessagesHoldOthersWithoutEnd(t *testing.T) {
	for _, mark := range []func(error) error{sink.Permanent, sink.Doubtful} {
		for _, n := range []int{1, alike + 5} {
			script(t, "", failing("bad", mark), func(s *scripted) {
				s.publish(1, "bad", n)
				time.Sleep(5 * time.Minute)
				s.after(20*time.Minute, Running, 0, n, s.publish(1, "good", 3)...)
			})
		}
	}
}

func TestAnActionFailsAsLongAsOneWorkerDoes(t *testing.T) {
	script(t, "order_by = 'payload'\nworkers = 64", failing("stuck", plain), func(s *scripted) {
		s.publish(1, "stuck", 1)
		for range 20 { // one of them has another worker
			s.publish(1, fmt.Sprint(time.Now().UnixNano()), 1)
			if a := s.flows.List()[0].Actions[0]; a.State != Failing {
				t.Fatalf("%+v", a)
			}
		}
	})
}

func TestMessagesStayInTheQueueWhileTheLettersAreFull(t *testing.T) {
	script(t, "max_age = '1ms'", failing("", plain), func(s *scripted) {
		if s.whole {
			return
		}
		for range maxLetters + 50 {
			m := &store.Message{Topic: "a", Payload: []byte("x"), QoS: 1}
			if err := s.b.Publish(m); err != nil {
				t.Fatal(err)
			}
		}
		if f := s.after(time.Minute, Failing, 50, maxLetters); f.Problem != errLettersFull.Error() {
			t.Errorf("%+v", f)
		}
		if n, err := s.flows.Purge(t.Context(), "f"); n != maxLetters || err != nil {
			t.Errorf("%d letters: %v", n, err)
		}
		if f := s.after(time.Minute, Running, 0, 50); f.Problem != "" {
			t.Errorf("%+v", f)
		}
	})
}

func TestMessagesInMemoryOutliveAReload(t *testing.T) {
	const staysInMemory = "max_queued_messages = 1000\n"
	script(t, staysInMemory, failing("", plain), func(s *scripted) {
		want := slices.Concat(s.publish(0, "k", 10), s.publish(1, "l", 270), s.publish(0, "m", 10),
			s.publish(1, "o", 5), s.publish(0, "p", 5))
		s.after(time.Second, Failing, 300, 0)
		s.load(staysInMemory + "workers = 3")
		s.load(staysInMemory + "workers = 2")
		want = append(want, s.publish(0, "n", 3)...)
		s.after(time.Second, Failing, 303, 0)
		s.mend()
		s.after(time.Minute, Running, 0, 0, want...)
	})
	script(t, "", failing("", plain), func(s *scripted) {
		s.publish(0, "m", 300)
		s.publish(1, "m", 400)
		s.load("name = 'other'")
		if log := s.log.String(); !strings.Contains(log, "with its 700 queued messages") {
			t.Error(log)
		}
		if n := s.b.Stats().Dropped[broker.DropQueueFull]; n != 0 {
			t.Errorf("%d are counted", n)
		}
	})
}
