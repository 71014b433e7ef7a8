package api

import (
	"iter"
	"runtime"

	"github.com/uniomq/unio/broker"
)

// together is how many sessions ahead looks at before it returns the first of them.
const together = 128

// ahead returns the same sessions, and makes a loop over very many of them faster. Nearly all of
// its time is waiting for memory, because each session is somewhere else. In a short loop the
// processor begins with the next sessions while it still waits for the first. So ahead reads, in
// short loops, what the long loop of the caller will need.
func ahead(all iter.Seq[broker.Session]) iter.Seq[broker.Session] {
	return func(yield func(broker.Session) bool) {
		var clients [together]*broker.Client
		some := make([]broker.Session, 0, together)
		flush := func() bool {
			read := 0
			for i, s := range some {
				clients[i] = s.Client()
			}
			for i := range some {
				if c := clients[i]; c != nil {
					read += len(c.Username) + len(c.Listener)
				}
			}
			for _, s := range some {
				id, _ := s.Key()
				read += len(id)
			}
			runtime.KeepAlive(read) // or the compiler would leave the loops out
			for _, s := range some {
				if !yield(s) {
					return false
				}
			}
			some = some[:0]
			return true
		}
		for s := range all {
			if some = append(some, s); len(some) == together && !flush() {
				return
			}
		}
		flush()
	}
}
