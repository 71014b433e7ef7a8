package stack

import (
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
			for range jobs {
				w.Start(func() {
					begun.Add(1)
					<-release
				})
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
