package logs

import (
	"bytes"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/observe/mosqlog"
	"github.com/uniomq/unio/store"
)

// topicSink publishes lines below $SYS/broker/log. The engine may log a line while it holds locks
// that publishing needs. So the sink has its own goroutine for publishing, and a queue of limited
// length. If the queue is full, a line is not published.
//
// Publishing makes the engine log debug messages, which are not published, and denials, each of
// which is logged once a minute. So one line cannot cause endless others.
type topicSink struct {
	lines   chan store.Message
	publish atomic.Pointer[func(*store.Message) error] // nil: lines go nowhere
	ended   sync.WaitGroup
}

// maxTopicLines is the largest number of lines that wait to be published. topicExpiry is how long a
// line is kept for a disconnected client.
const (
	maxTopicLines = 1000
	topicExpiry   = 20 * time.Second
)

func (s *topicSink) init() {
	s.lines = make(chan store.Message, maxTopicLines)
	s.ended.Go(s.run)
}

func (s *topicSink) publishTo(publish func(*store.Message) error) { s.publish.Store(&publish) }

// close waits until all lines are published. WriteLine must not be called afterwards.
func (s *topicSink) close() {
	close(s.lines)
	s.ended.Wait()
}

func (s *topicSink) run() {
	for m := range s.lines {
		if publish := s.publish.Load(); publish != nil {
			// The right to subscribe to the log is no right to the messages of other topics.
			m.Payload = []byte(WithoutPayload(string(m.Payload)))
			// an error is not logged, because that line would have to be published, too
			_ = (*publish)(&m)
		}
	}
}

// WriteLine queues one line.
func (s *topicSink) WriteLine(level slog.Level, line []byte) error {
	return s.WriteLineOf("", level, line)
}

// WriteLineOf implements mosqlog.SharedSink. Lines with an owner leave half of the queue free.
func (s *topicSink) WriteLineOf(owner string, level slog.Level, line []byte) error {
	topic := logTopic(level)
	if topic == "" || owner != "" && len(s.lines) >= maxTopicLines/2 {
		return nil
	}
	m := store.Message{
		Topic: topic, Payload: bytes.Clone(bytes.TrimSuffix(line, []byte("\n"))), QoS: 2,
		Expires: clock.Now().Add(topicExpiry).UnixMilli(),
	}
	select {
	case s.lines <- m:
	default: // the line is lost, because a caller must never wait for the log
	}
	return nil
}

// logTopic returns the topic for a level; "" if lines of that level are not published.
func logTopic(level slog.Level) string {
	switch {
	case level >= mosqlog.LevelError:
		return "$SYS/broker/log/E"
	case level >= mosqlog.LevelWarning:
		return "$SYS/broker/log/W"
	case level >= mosqlog.LevelNotice:
		return "$SYS/broker/log/N"
	case level >= mosqlog.LevelInformation:
		return "$SYS/broker/log/I"
	case level == mosqlog.LevelUnsubscribe:
		return "$SYS/broker/log/M/unsubscribe"
	case level == mosqlog.LevelSubscribe:
		return "$SYS/broker/log/M/subscribe"
	}
	return ""
}
