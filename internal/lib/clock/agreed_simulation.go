//go:build simulation

package clock

import (
	"runtime"
	"sync"
	"sync/atomic"
)

// agreed has a value for each process that the simulator runs within this one.
var agreed sync.Map

func agreedSkew() *atomic.Int64 {
	process := runtime.CurrentSimulatedProcess()
	skew, ok := agreed.Load(process)
	if !ok {
		skew, _ = agreed.LoadOrStore(process, new(atomic.Int64))
	}
	return skew.(*atomic.Int64)
}
