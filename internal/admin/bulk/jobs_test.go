package bulk_test

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/admin/bulk"
)

// numbers is work on the numbers below n. do may be nil.
func numbers(n int, do func(i int) error) bulk.Bulk[int] {
	return below(func() int { return n }, do)
}

// below is work on the numbers below what n returns.
func below(n func() int, do func(i int) error) bulk.Bulk[int] {
	return bulk.Bulk[int]{
		Order: bulk.Order{Kind: "test", What: "numbers", By: "me"},
		Items: func() iter.Seq[int] {
			return func(yield func(int) bool) {
				for i := 0; i < n() && yield(i); i++ {
				}
			}
		},
		Name:  func(i int) string { return fmt.Sprint(i) },
		Batch: 5,
		Do: func(_ context.Context, some []int) (skipped int, err error) {
			for _, i := range some {
				if do != nil {
					err = errors.Join(err, do(i))
				}
			}
			return 0, err
		},
	}
}

// preview returns the token of a preview.
func preview(t *testing.T, r *bulk.Runner, w bulk.Work) string {
	t.Helper()
	p, err := r.Preview(t.Context(), w)
	if err != nil {
		t.Fatal(err)
	}
	return p.Token
}

// start previews and starts work, and returns the id of the job.
func start(t *testing.T, r *bulk.Runner, w bulk.Work, perSecond int) string {
	t.Helper()
	s, err := r.Start(t.Context(), w, preview(t, r, w), perSecond)
	if err != nil {
		t.Fatal(err)
	}
	return s.ID
}

// state returns the status of a job, which must be known.
func state(t *testing.T, r *bulk.Runner, id string) bulk.Status {
	t.Helper()
	s, ok := r.Job(id)
	if !ok {
		t.Fatalf("job %s is not known", id)
	}
	return s
}

func TestAJobKeepsItsPaceAndShowsItsProgress(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var ended []bulk.Status
		r := bulk.New(bulk.Options{Ended: func(s bulk.Status) { ended = append(ended, s) }})
		defer r.Close()
		n, did := 1000, []int{}
		w := numbers(n, func(i int) error { did = append(did, i); return nil })
		p, err := r.Preview(t.Context(), w)
		if err != nil || p.Count != n || len(p.Examples) != bulk.MaxExamples || len(did) > 0 ||
			p.Examples[1] != "1" {
			t.Fatalf("the preview is %+v, %v, after %d actions", p, err, len(did))
		}
		s, err := r.Start(t.Context(), w, p.Token, 100)
		if err != nil || s.State != bulk.Running || s.Total != n || s.What != "numbers" {
			t.Fatalf("the job is %+v, %v", s, err)
		}
		time.Sleep(5*time.Second - time.Millisecond)
		if s := state(t, r, s.ID); s.Done != 500 || s.State != bulk.Running {
			t.Errorf("after 5 s: %+v", s)
		}
		time.Sleep(5 * time.Second)
		synctest.Wait()
		s = state(t, r, s.ID)
		if s.Done != n || s.State != bulk.Done || s.Ended.IsZero() || len(did) != n {
			t.Errorf("after 10 s: %+v, %d done", s, len(did))
		}
		if len(ended) != 1 || ended[0].ID != s.ID || ended[0].State != bulk.Done {
			t.Errorf("reported: %+v", ended)
		}
	})
}

func TestATokenIsForOneSelectionAndAShortTime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r, other := bulk.New(bulk.Options{}), bulk.New(bulk.Options{})
		defer r.Close()
		defer other.Close()
		n := 5
		w := numbers(n, nil)
		token := preview(t, r, w)
		for name, change := range map[string]func(o *bulk.Order){
			"kind": func(o *bulk.Order) { o.Kind = "other" },
			"what": func(o *bulk.Order) { o.What = "other" },
			"by":   func(o *bulk.Order) { o.By = "other" },
		} {
			changed := w
			change(&changed.Order)
			if _, err := r.Start(t.Context(), changed, token, 0); !errors.Is(err, bulk.ErrToken) {
				t.Errorf("another %s: %v", name, err)
			}
		}
		for _, bad := range []string{"", "x", token[:10], "A" + token[1:], preview(t, other, w)} {
			if bad == token {
				bad = "B" + token[1:]
			}
			if _, err := r.Start(t.Context(), w, bad, 0); !errors.Is(err, bulk.ErrToken) {
				t.Errorf("token %q: %v", bad, err)
			}
		}
		first, err := r.Start(t.Context(), w, token, 0)
		if err != nil {
			t.Fatal(err)
		}
		again, err := r.Start(t.Context(), w, token, 0)
		if err != nil || again.ID != first.ID {
			t.Errorf("a second click began %s, %v; want %s", again.ID, err, first.ID)
		}
		token = preview(t, r, w)
		time.Sleep(bulk.TokenLife + time.Second)
		if _, err := r.Start(t.Context(), w, token, 0); !errors.Is(err, bulk.ErrToken) {
			t.Errorf("an old token: %v", err)
		}
	})
}

func TestAJobDoesNotMuchMoreThanThePreviewHasShown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := bulk.New(bulk.Options{})
		defer r.Close()
		var n atomic.Int64
		n.Store(100)
		w := below(func() int { return int(n.Load()) }, nil)
		token := preview(t, r, w)
		n.Store(121)
		if _, err := r.Start(t.Context(), w, token, 0); !errors.Is(err, bulk.ErrGrown) {
			t.Errorf("the error is %v", err)
		}
		n.Store(120)
		s, err := r.Start(t.Context(), w, token, 100)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second / 2)
		n.Store(1000)
		time.Sleep(time.Minute)
		if s = state(t, r, s.ID); s.State != bulk.Stopped || s.Done != 142 || s.Error == "" {
			t.Errorf("the job has ended with %+v", s)
		}
	})
}

func TestAnOperatorCancelsAJob(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := bulk.New(bulk.Options{})
		n := 100
		id := start(t, r, numbers(n, nil), 10)
		time.Sleep(time.Second + time.Millisecond)
		if !r.Cancel(id) {
			t.Error("the job was not running")
		}
		synctest.Wait()
		if s := state(t, r, id); s.State != bulk.Cancelled || s.Done != 11 {
			t.Errorf("the job is %+v", s)
		}
		if r.Cancel(id) || r.Cancel("other") {
			t.Error("something else was cancelled")
		}
		id = start(t, r, numbers(n, nil), 10)
		r.Close()
		if s := state(t, r, id); s.State != bulk.Cancelled {
			t.Errorf("after Close the job is %+v", s)
		}
		if _, err := r.Run(t.Context(), numbers(n, nil), 0); !errors.Is(err, bulk.ErrClosed) {
			t.Errorf("after Close: %v", err)
		}
	})
}

func TestErrorsAreCountedWithExamples(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := bulk.New(bulk.Options{})
		defer r.Close()
		n := 100
		odd := func(i int) error {
			if i%2 == 1 {
				return errors.New("odd")
			}
			return nil
		}
		w := numbers(n, odd)
		w.Batch = 1
		id := start(t, r, w, 0)
		stops := start(t, r, numbers(n, func(i int) error {
			if i == 42 {
				return bulk.Stop{Err: errors.New("enough")}
			}
			return nil
		}), 0)
		panics := start(t, r, numbers(n, func(int) error { panic("oh") }), 0)
		time.Sleep(time.Minute)
		s := state(t, r, id)
		if s.State != bulk.Done || s.Done != n || s.Failed != n/2 ||
			len(s.Errors) != bulk.MaxExamples ||
			s.Errors[0] != (bulk.Failure{Name: "1", Error: "odd"}) {
			t.Errorf("the job is %+v", s)
		}
		if s := state(t, r, stops); s.State != bulk.Stopped || s.Error != "enough" || s.Done != 45 {
			t.Errorf("the job that stops is %+v", s)
		}
		if s := state(t, r, panics); s.State != bulk.Stopped || !strings.Contains(s.Error, "oh") {
			t.Errorf("the job that panics is %+v", s)
		}
	})
}

func TestJobsAreLimitedAndForgotten(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := bulk.New(bulk.Options{})
		defer r.Close()
		n := 10
		var last string
		for range bulk.MaxRunning {
			last = start(t, r, numbers(n, nil), 1)
		}
		if _, err := r.Run(t.Context(), numbers(n, nil), 0); !errors.Is(err, bulk.ErrBusy) {
			t.Errorf("one too many: %v", err)
		}
		if all := r.Jobs(); len(all) != bulk.MaxRunning || all[0].ID != last {
			t.Errorf("the jobs are %+v", all)
		}
		time.Sleep(time.Minute)
		for range bulk.MaxFinished {
			if _, err := r.Run(t.Context(), numbers(0, nil), 0); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		if all := r.Jobs(); len(all) != bulk.MaxFinished ||
			slices.ContainsFunc(all, func(s bulk.Status) bool { return s.ID == last }) {
			t.Errorf("%d jobs are remembered", len(all))
		}
		time.Sleep(bulk.KeepFinished + time.Second)
		if all := r.Jobs(); len(all) > 0 {
			t.Errorf("after an hour %d jobs are remembered", len(all))
		}
	})
}
