package mode

import (
	"fmt"
	"testing"
	"time"
)

const hour = int64(time.Hour / time.Millisecond)

var daily = Settings{Silence: 24 * time.Hour, Forget: 1000 * time.Hour, MaxKeys: 1e6}

// runFor loads a Table at a time, runs it for some hours, and returns how many keys are silent.
func runFor(t *testing.T, d disk, from, hours int64, work func(*Table)) (silent int) {
	t.Helper()
	table := d.load(t, daily)
	table.Continue(from * hour)
	work(table)
	for now := from; now <= from+hours; now++ {
		resultsUntil(t, table, now*hour)
		for table.HasUnsaved() {
			d.save(table)
		}
	}
	_, silent = table.Count()
	return silent
}

func TestAPeriodOfSilenceStandsStillOnlyWhileTheTableIsStored(t *testing.T) {
	t.Parallel()
	const keys = movedPerSave + 10
	d, idle := make(disk), func(*Table) {}
	runFor(t, d, 100, 10, func(table *Table) {
		for n := range keys {
			add(t, table, 100*hour, fmt.Sprint(n), "1")
		}
	})
	got := []int{
		runFor(t, d, 200, 10, idle), runFor(t, d, 300, 3, idle), runFor(t, d, 400, 1, idle),
	}
	if fmt.Sprint(got) != fmt.Sprint([]int{0, 0, keys}) {
		t.Errorf("after 20, 23 and 24 hours, %v keys are silent", got)
	}
}

func TestACrashWhileMovedPeriodsAreSavedMakesNoneShorter(t *testing.T) {
	t.Parallel()
	d := make(disk)
	runFor(t, d, 100, 10, func(table *Table) {
		for n := range 2 * movedPerSave {
			add(t, table, 100*hour, fmt.Sprint(n), "1")
		}
	})
	interrupted := d.load(t, daily)
	interrupted.Continue(200 * hour)
	resultsUntil(t, interrupted, 200*hour)
	d.save(interrupted)
	if silent := runFor(t, d, 300, 13, func(*Table) {}); silent > 0 {
		t.Errorf("%d keys are silent after 23 hours", silent)
	}
}

func TestTheWholePeriodAfterLostMessagesOutlastsARestart(t *testing.T) {
	t.Parallel()
	d := make(disk)
	runFor(t, d, 100, 20, func(table *Table) { add(t, table, 100*hour, "a", "1") })
	runFor(t, d, 120, 10, func(table *Table) { table.Resume(120 * hour) })
	if runFor(t, d, 200, 13, func(*Table) {}) > 0 {
		t.Error("the key is silent 23 hours after messages were lost")
	}
}
