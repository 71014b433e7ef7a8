//go:build e2e

package interop

import (
	"fmt"
	"strings"
	"testing"
)

func TestMosquittoSubReadsStreamsHistoriesAndQueues(t *testing.T) {
	t.Parallel()
	needMosquitto(t)
	const old = 2000 // This is more than max_queued_messages.
	s := startSite(t, "allow_anonymous true", "persistence true", "persistence_location DIR/",
		fileOption(t, "flow_file", `
			[stream.all]
			filters = ["plant/#"]
			[stream.last]
			filters = ["plant/#"]
			keep = 100
			[queue.work]
			filter = "plant/#"`))
	publish := func(first, last int) {
		var lines strings.Builder
		for n := first; n <= last; n++ {
			fmt.Fprintln(&lines, n)
		}
		run(t, lines.String(), "mosquitto_pub", "-h", "127.0.0.1", "-p", s.port, "-q", "1",
			"-t", "plant/a", "-l")
	}
	publish(1, old)
	fromStart := []string{"-D", "subscribe", "user-property", "stream-offset", "earliest"}
	readers := []struct {
		*process
		first int
	}{
		{s.mosquittoSub(append(fromStart, "-V", "5", "-t", "$stream/all")...), 1},
		{s.mosquittoSub("-V", "311", "-t", "$s/earliest/plant/#"), 1},
		{s.mosquittoSub("-V", "31", "-t", "$history/10/plant/#"), old - 9},
		{s.mosquittoSub("-V", "311", "-t", "$queue/work"), 1},
	}
	publish(old+1, old+20)
	for i, r := range readers {
		for n := r.first; n <= old+20; n++ {
			if got, want := r.await("MSG "), fmt.Sprint("plant/a ", n); got != want {
				t.Fatalf("reader %d: got %q, want %q", i, got, want)
			}
		}
	}
}
