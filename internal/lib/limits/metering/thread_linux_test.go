package metering

import (
	"testing"
	"time"
)

func TestWorkThatWaitsPaysOnlyForItsCPUTime(t *testing.T) {
	t.Parallel()
	all := &Accounts{CPUsOf: func(string) int64 { return 1 }}
	work := all.BeginWaitingWork("tenant")
	defer work.End()
	const wait, busy = 200 * time.Millisecond, 5 * time.Millisecond
	<-time.After(wait)
	for work.watch.thread.read()-work.watch.threadBegan < busy &&
		time.Since(work.watch.began) < time.Minute {
		work.account.cpu.debt(time.Now())
	}
	work.account.cpu.debt(time.Now())
	if got := work.watch.charged; got < busy || got >= wait {
		t.Errorf("%v are charged", got)
	}
}
