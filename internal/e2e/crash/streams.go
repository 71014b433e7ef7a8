package main

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/uniomq/unio/mqtt"
)

// A cluster keeps the messages of all publishers in a stream and in a queue. Readers of the stream
// must get each message once and in order, and some worker of the queue must get each. Neither has
// a limit that a run reaches, so a missing message is a fault also with default limits.
const streamDefinitions = `[stream.all]
filters = ["` + topicPrefix + `+"]
partitions = 3

[queue.work]
filter = "` + topicPrefix + `+"
max_attempts = 1000
`

func (m *member) flowFile() string { return filepath.Join(m.dir, "flows.toml") }

func (m *member) writeFlowFile() error {
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(m.flowFile(), []byte(streamDefinitions), 0o644)
}

// addFeedReaders adds the readers of the stream and the workers of the queue to the subscribers of
// a world, before the broker runs.
func (w *world) addFeedReaders() {
	const stream, queue = "$s/earliest/" + topicPrefix + "+", "$queue/work"
	workers := &team{seen: make(map[string]map[int]bool)}
	for i, s := range []*subscriber{
		{name: "reader1", version: mqtt.V5, feed: stream},
		{name: "reader2", version: mqtt.V311, feed: stream, leaves: true},
		{name: "worker1", version: mqtt.V5, feed: queue, team: workers},
		{name: "worker2", version: mqtt.V311, feed: queue, team: workers, leaves: true},
	} {
		s.ready = make(chan struct{})
		w.subscribers = append(w.subscribers, s)
		w.enter(s, uint64(70+i))
	}
}

// awaitQueue waits until the queue gets messages. The SUBACK of a worker does not promise that.
func (f *fleet) awaitQueue() error {
	var status struct{ Problem string }
	runs := await(func() bool {
		status.Problem = ""
		return f.ask(http.MethodGet, "/queues/work", nil, &status) == nil && status.Problem == ""
	})
	if !runs {
		return errors.New("the queue does not run: " + status.Problem)
	}
	return nil
}

// publishesOnce reports whether a publisher uses QoS 2. Otherwise a stream may have its message
// twice, and sends both at the QoS of the subscription.
func (w *world) publishesOnce(name string) bool {
	return slices.ContainsFunc(w.publishers, func(p *publisher) bool {
		return p.name == name && p.qos == 2
	})
}

// miss notes that the subscriber has not got some messages.
func (s *subscriber) miss(w *world, n int, format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if s.feed != "" {
		w.r.fault("%s", text)
	} else {
		w.r.miss(n, "%s", text)
	}
}
