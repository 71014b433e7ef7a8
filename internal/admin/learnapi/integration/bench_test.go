package integration_test

import (
	"fmt"
	"io"
	"testing"
	"time"

	"github.com/uniomq/unio/mqtt"
)

// BenchmarkPublish takes messages from a publisher through a whole server to a subscriber, in
// bursts, where the broker has the least other work for each. Compare the cases by instructions.
func BenchmarkPublish(b *testing.B) {
	const burst = 100
	for _, mode := range []string{"off", "learning", "trial"} {
		for _, topics := range []int{1, burst} {
			b.Run(fmt.Sprintf("%s/topics=%d", mode, topics), func(b *testing.B) {
				s := newSite(b).run()
				switch mode {
				case "learning":
					s.learn()
				case "trial":
					s.do("POST /rules/trial", object{"text": "allow read,write topic=home/#"}, nil)
				}
				from := s.connect(login("sensor", "ann", "x"))
				to := s.connect(login("panel", "", ""))
				to.Subscribe("home/#", 0)
				var messages []byte
				for i := range burst {
					p := mqtt.Publish{
						Topic:   fmt.Appendf(nil, "home/room%d/temperature", i%topics),
						Payload: []byte("21.5"),
					}
					messages = p.Append(messages, mqtt.V5)
				}
				received := make([]byte, len(messages))
				s.check(from.SetDeadline(time.Time{}))
				s.check(to.SetDeadline(time.Time{}))
				b.ReportAllocs()
				b.ResetTimer()
				for sent := 0; sent < b.N; sent += burst {
					_, err := from.Write(messages)
					s.check(err)
					_, err = io.ReadFull(to, received)
					s.check(err)
				}
			})
		}
	}
}
