package flow_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// BenchmarkModes measures the processor time of a message at QoS 1, from the publish to the end of
// a flow that republishes it. With changes, the name says how many of the messages pass.
func BenchmarkModes(b *testing.B) {
	for _, c := range []struct {
		name, keys string
		repeats    int // how many messages of a key in a row have the same value
	}{
		{"stateless", "", 1},
		{"window", "window = '1h'", 1},
		{"changes-tenth", "changes = true", 10},
		{"changes-all", "changes = true", 1},
	} {
		for _, keys := range []int{1000, 100_000} {
			b.Run(fmt.Sprint(c.name, "/", keys),
				func(b *testing.B) { benchmarkMode(b, c.keys, keys, c.repeats) })
		}
	}
}

func benchmarkMode(b *testing.B, modeKeys string, keys, repeats int) {
	s := begin(b, b.TempDir(), "[flow.f]\nsql = \"SELECT payload.temp AS temp FROM 'rooms/+'\"\n"+
		modeKeys+"\naction = [{topic = 'out'}]")
	defer s.end()
	topics := make([]string, keys)
	for i := range topics {
		topics[i] = fmt.Sprint("rooms/", i)
	}
	payloads := [][]byte{[]byte(reading), []byte(strings.Replace(reading, "21.5", "22.5", 1))}
	sent := 0
	send := func() {
		for range 100_000 {
			key, round := sent%keys, sent/keys
			s.must(s.broker.Publish(&store.Message{
				Topic: topics[key], Payload: payloads[(round+key)/repeats%2], QoS: 1,
			}))
			sent++
		}
		s.untilStage(func(f flow.Status, last flow.ActionStatus) bool {
			first := f.Actions[0]
			return last.Sent == int64(sent) && last.Queue == 0 && first.Sent == first.Matched
		})
	}
	send() // Each key is known from now on.
	before, began := sent, testenv.CPUTime(b)
	for b.Loop() {
		send()
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(testenv.CPUTime(b)-began)/float64(sent-before), "cpu-ns/message")
}
