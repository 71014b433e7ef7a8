package bridge

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/errortext"
	"github.com/uniomq/unio/store"
)

// numbersTopic is the beginning of the topics with the numbers of bridges. The name of the bridge
// and the name of the number follow.
const numbersTopic = "$SYS/broker/bridge/"

// Question is what another process asks for the list of bridges, see disk.Ask.
const Question = "bridges 1"

// WriteList writes the state of all bridges as JSON: a list of [Status].
func (s *Bridges) WriteList(w io.Writer) error { return json.NewEncoder(w).Encode(s.List()) }

// report notes the queues of all bridges each second, so that their age is known. It publishes the
// numbers at the interval of the other $SYS topics, if they have changed.
func (s *Bridges) report(ctx context.Context) {
	published := make(map[string]string)
	last := time.Now()
	for clock.Sleep(ctx, clock.UntilSecond()) {
		s.mu.Lock()
		if s.changed {
			s.reapply()
		}
		interval := s.cfg.SysInterval
		s.mu.Unlock()
		s.unlock(ctx)
		s.findAll(ctx)
		if all := s.byID.Load(); all != nil {
			for _, b := range *all {
				b.reportLosses()
			}
		}
		all := s.List()
		if interval == 0 || time.Since(last).Round(time.Second) < interval {
			continue
		}
		last = time.Now()
		for i := range all {
			prefix := numbersTopic + all[i].Name + "/"
			if all[i].State == Elsewhere {
				s.withdraw(published, prefix)
				continue
			}
			for name, value := range all[i].numbers() {
				s.publish(published, prefix+name, value)
			}
		}
	}
}

// withdraw removes the numbers of a bridge that another machine runs now, and publishes.
func (s *Bridges) withdraw(published map[string]string, prefix string) {
	for name := range published {
		if strings.HasPrefix(name, prefix) {
			hide(s.broker, name)
			delete(published, name)
		}
	}
}

// publish publishes a value, unless it is the same as before.
func (s *Bridges) publish(published map[string]string, name, value string) {
	if published[name] == value {
		return
	}
	err := s.broker.Publish(&store.Message{Topic: name, Payload: []byte(value), Retain: true})
	if err == nil {
		published[name] = value
	}
}

// numbers returns the values for $SYS.
func (r *Status) numbers() map[string]string {
	count := func(n int64) string { return strconv.FormatInt(n, 10) }
	all := map[string]string{
		"state": string(r.State), "cause": r.Cause, "queue": strconv.Itoa(r.Queue),
		"age":               strconv.FormatFloat(r.Age, 'f', 0, 64),
		"messages/received": count(r.MessagesIn), "messages/sent": count(r.MessagesOut),
		"bytes/received": count(r.BytesIn), "bytes/sent": count(r.BytesOut),
		"connections": count(r.Connections), "failures": count(r.Failures),
		"resent": count(r.Resent), "rejected": count(r.Rejected), "ignored": count(r.Ignored),
		"retried": count(r.Retried), "conflicts": count(r.Conflicts),
		"dead_letters":         strconv.Itoa(r.DeadLetters),
		"dropped_dead_letters": count(r.DroppedLetters),
	}
	for cause, n := range r.Dropped {
		all["dropped/"+strings.ReplaceAll(cause, " ", "_")] = count(n)
	}
	return all
}

// report returns the Status of the bridge.
func (b *bridge) report() Status {
	got, waiting, stored := uint64(0), 0, time.Duration(0)
	if l := b.link.Load(); l != nil {
		waiting, stored = l.Waiting(), l.Age()
		got, _ = l.Queue()
	}
	s := b.status.report(b.cfg.Name, got, waiting)
	s.Age, s.Lossy = max(s.Age, stored.Seconds()), b.cfg.adviceOnOutages()
	if l := b.link.Load(); l != nil && s.Cause != "" && waiting > 0 {
		if d, found := l.Oldest(); found {
			s.Oldest = &OldestMessage{d.Ordinal, d.Message.Topic, len(d.Message.Payload)}
		}
	}
	s.Fallback = s.Fallback && !b.cfg.NegotiatesVersion
	if letters := b.letters.Load(); letters != nil {
		s.DeadLetters, s.LetterCause = letters.Status()
	}
	s.Behind = b.backlog.note(time.Now(), &s)
	s.Pending, s.Summary = b.outdated.Load(), errortext.Sentence(s.Cause)
	return s
}

// adviceOnOutages says how a bridge would keep the messages that it drops in an outage.
func (b *settings) adviceOnOutages() string {
	if b.LocalCleanSession {
		return "to queue them, set 'local_cleansession false'"
	}
	return "to queue those at QoS 0, too, set 'bridge_store_qos0 true'"
}

// reportLosses logs the first message that is lost for each cause.
func (b *bridge) reportLosses() {
	const further = "The bridge's status counts further ones."
	for cause := range b.status.dropped {
		if name, ok := b.status.dropped[cause].news(); ok {
			why := broker.DropCause(cause).String()
			if broker.DropCause(cause) == broker.DropBufferFull {
				why = "it was not connected, or too slow"
			}
			b.log.Warn(fmt.Sprintf("Bridge %s dropped a message on %q: %s. %s",
				b.cfg.Name, name, why, further))
		}
	}
	if name, ok := b.status.ignored.news(); ok {
		b.log.Warn(fmt.Sprintf("Bridge %s ignored a message on %q: no topic line matches it. "+
			"%s", b.cfg.Name, name, further))
	}
}
