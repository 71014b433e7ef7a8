package stack

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

type funcJob func()

func (f funcJob) Run() { f() }

func TestJobsThatWaitDoNotHoldUpOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const jobs = 100
		var w Workers[funcJob]
		for range 3 { // the later rounds find idle workers
			var begun atomic.Int32
			release := make(chan struct{})
			for range jobs / 2 {
				job := func() {
					begun.Add(1)
					<-release
				}
				w.Start(job)
				w.Pace(job)
			}
			synctest.Wait()
			if n := begun.Load(); n != jobs {
				t.Errorf("%d of %d jobs have begun", n, jobs)
			}
			close(release)
			synctest.Wait()
			if w.idle != maxIdleWorkers {
				t.Errorf("%d workers are idle, want %d", w.idle, maxIdleWorkers)
			}
		}
		w.Close()
	})
}

func TestAJobAllocatesNothing(t *testing.T) {
	var w Workers[funcJob]
	defer w.Close()
	var done sync.WaitGroup
	job := funcJob(done.Done)
	allocations := testing.AllocsPerRun(1000, func() {
		done.Add(1)
		w.Start(job)
		done.Wait()
	})
	if allocations != 0 {
		t.Errorf("a job takes %v allocations", allocations)
	}
}

func TestPacedJobsComeLastAndInOrder(t *testing.T) {
	var w Workers[funcJob]
	var order []string
	named := func(name string) funcJob { return func() { order = append(order, name) } }
	w.summoned = true // so that no worker begins
	w.Pace(named("first paced"))
	w.Pace(named("second paced"))
	w.Start(named("urgent"))
	w.mu.Lock()
	defer w.mu.Unlock()
	for w.hasJob() {
		w.take().Run()
	}
	if want := []string{"urgent", "first paced", "second paced"}; !slices.Equal(order, want) {
		t.Errorf("the order is %q, want %q", order, want)
	}
}
