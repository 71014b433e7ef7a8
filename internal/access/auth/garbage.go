package auth

import (
	"runtime"
	"runtime/metrics"
	"sync/atomic"

	"github.com/uniomq/unio/internal/lib/sizes"
)

// garbage frees the memory of hashes that have ended. Package argon2 allocates it anew for each
// hash, and Go would let the heap grow to twice its size before it collects any.
//
// A collection costs as much as there is memory to scan. So it runs after each hash only in a small
// heap. In a large one, it waits until the garbage is half as large as the memory to scan.
type garbage struct{ bytes atomic.Int64 }

// add notes that a hash has ended, and frees the garbage if it is time.
func (g *garbage) add(bytes int64) {
	if bytes == 0 || sizes.Simulated { // A collection in real time would change a simulation.
		return
	}
	scan := []metrics.Sample{{Name: "/gc/scan/total:bytes"}}
	metrics.Read(scan)
	if 2*uint64(g.bytes.Add(bytes)) >= scan[0].Value.Uint64() {
		g.bytes.Store(0)
		runtime.GC()
	}
}
