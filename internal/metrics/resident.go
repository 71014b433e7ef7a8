package metrics

import (
	"fmt"
	"os"
	"runtime/metrics"

	"github.com/uniomq/unio/internal/lib/files"
)

// resident returns the memory of the process. Without /proc, it is what Go's runtime holds.
func resident(*sample) int64 {
	var size, pages int64
	text, _ := files.Read("/proc/self/statm", files.MaxSecret)
	if _, err := fmt.Sscan(string(text), &size, &pages); err == nil {
		return pages * int64(os.Getpagesize())
	}
	held := []metrics.Sample{
		{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(held)
	return int64(held[0].Value.Uint64() - held[1].Value.Uint64())
}
