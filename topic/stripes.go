package topic

import (
	"runtime"
	"sync"
)

// stripes is a read-write lock whose readers do not all write to one cache line. A reader locks
// any stripe, and a writer all of them.
type stripes []struct {
	sync.RWMutex
	_ [40]byte
}

// maxStripes bounds the cost of a writer.
const maxStripes = 16

func newStripes() stripes { return make(stripes, min(2*runtime.GOMAXPROCS(0)-1, maxStripes)) }

func (s stripes) Lock() {
	for i := range s {
		s[i].Lock()
	}
}

func (s stripes) Unlock() {
	for i := range s {
		s[i].Unlock()
	}
}
