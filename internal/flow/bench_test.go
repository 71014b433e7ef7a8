package flow_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// reading has 200 bytes.
const reading = `{"device":"sensor-000007","site":"north","line":3,"temp":21.5,"humidity":48.25,` +
	`"pressure":1013.2,"battery":87,"state":"running","time":1708703790870,` +
	`"position":{"lat":52.2297,"lon":21.0122},"ok":true}`

// burst is how many messages a publisher sends at once.
const burst = 100

// pair is a publisher and a subscriber on sockets.
type pair struct {
	pub, sub *servertest.Client
	packets  []byte // a burst at QoS 0
}

// newPair starts a broker with flows. Those here have a condition that reading does not fulfil. The
// others are about other topics.
func newPair(b testing.TB, here, others int) *pair {
	var file strings.Builder
	for i := range here + others {
		filter := "plant/+/temp"
		if i >= here {
			filter = fmt.Sprintf("site%d/#", i)
		}
		fmt.Fprintf(&file, "[flow.f%d]\nsql = 'SELECT * FROM %q WHERE payload.temp > 30'\n"+
			"action = [{topic = 'hot'}]\n", i, filter)
	}
	s := begin(b, b.TempDir(), file.String())
	b.Cleanup(s.end)
	addr, p := s.listen(), new(pair)
	p.pub, _ = servertest.Connect(b, addr, mqtt.Connect{Version: mqtt.V5, ClientID: "pub"})
	p.sub, _ = servertest.Connect(b, addr, mqtt.Connect{Version: mqtt.V5, ClientID: "sub"})
	p.sub.Subscribe("plant/1/temp", 0)
	err := errors.Join(p.pub.SetDeadline(time.Time{}), p.sub.SetDeadline(time.Time{}))
	if err != nil {
		b.Fatal(err)
	}
	one := mqtt.Publish{Topic: []byte("plant/1/temp"), Payload: []byte(reading)}
	p.packets = bytes.Repeat(one.Append(nil, mqtt.V5), burst)
	return p
}

// run sends a burst, and returns how long it takes until the subscriber has it.
func (p *pair) run(b testing.TB) time.Duration {
	began := time.Now()
	if _, err := p.pub.Write(p.packets); err != nil {
		b.Fatal(err)
	}
	if _, err := io.ReadFull(p.sub, p.packets); err != nil { // the same bytes come back
		b.Fatal(err)
	}
	return time.Since(began)
}

// BenchmarkPublish tells what flows add to a message from a publisher to a subscriber. Four brokers
// take turns, so that a busy machine slows all of them alike. The figures are medians. With -cpu 1
// they are the time of the processor.
func BenchmarkPublish(b *testing.B) {
	pairs := []*pair{newPair(b, 0, 0), newPair(b, 1, 0), newPair(b, 11, 0), newPair(b, 0, 1000)}
	times := make([][]time.Duration, len(pairs))
	random := testenv.Random(b)
	for b.Loop() {
		for _, i := range random.Perm(len(pairs)) {
			times[i] = append(times[i], pairs[i].run(b))
		}
	}
	median := func(i int) float64 {
		slices.Sort(times[i])
		return float64(times[i][len(times[i])/2]) / burst
	}
	none, one, eleven, others := median(0), median(1), median(2), median(3)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(none, "ns/message")
	b.ReportMetric(one-none, "ns/first-flow")
	b.ReportMetric((eleven-one)/10, "ns/further-flow")
	b.ReportMetric(100*(others/none-1), "%/1000-others")
}

// BenchmarkKafka has messages at QoS 1 go by way of the disk into kfake, in this process.
func BenchmarkKafka(b *testing.B) {
	k, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		b.Fatal(err)
	}
	defer k.Close()
	s := begin(b, b.TempDir(), fmt.Sprintf("[connector.k]\ntype = 'kafka'\nservers = %q\n[flow.f]\n"+
		"sql = 'SELECT payload.temp FROM \"a\"'\naction = [{connector = 'k', topic = 't'}]",
		k.ListenAddrs()))
	defer s.end()
	sent := int64(0)
	for b.Loop() {
		for range 50_000 {
			s.publish("a", reading)
			sent++
		}
		s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent == sent })
	}
	b.ReportMetric(float64(sent)/b.Elapsed().Seconds(), "messages/s")
}
