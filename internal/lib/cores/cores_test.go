package cores

import (
	"runtime"
	"testing"
)

func TestTheCountStaysWhileTheProcessIsOnOneCore(t *testing.T) {
	runtime.SetDefaultGOMAXPROCS()
	all := Count()
	process.Lock()
	process.policy.isNarrow = true
	applyPolicy()
	process.Unlock()
	if used := runtime.GOMAXPROCS(0); used != 1 || Count() != all {
		t.Errorf("%d of %d cores are in use, want 1 of %d", used, Count(), all)
	}
	Widen()
	if used := runtime.GOMAXPROCS(0); used != all || Count() != all {
		t.Errorf("after Widen, %d of %d cores are in use, want %d", used, Count(), all)
	}
}
