package flow

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow/lang"
	kafkasource "github.com/uniomq/unio/internal/flow/source"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/internal/part"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// The flow of a [source.NAME] has one action. A reader beside its worker puts the records of Kafka
// into the action's mailbox, and stores their offsets in the same unit. The worker publishes each
// record in the unit that settles it. So both steps happen exactly once.

const (
	// The reader waits while this many records, or bytes of them, are queued. Kafka keeps the rest.
	sourceQueueRecords = 2000
	sourceQueueBytes   = 8 << 20

	// skippedCause is the cause under which an action shows the records that Kafka has deleted.
	skippedCause = "deleted_by_kafka"
	// tombstoneCause is the one for the records without a value that have no topic without it.
	tombstoneCause = "tombstone"
)

// SourceStatus describes what a source reads.
type SourceStatus struct {
	Topics []string `json:"topics" doc:"the topics of Kafka"`
	Lag    int64    `json:"lag" doc:"the offsets that were left to read at the last check"`
}

// newReader returns the reader of a flow's source, or nil if it has none.
func (f *running) newReader() *kafkasource.Reader {
	if f.Source == nil {
		return nil
	}
	return kafkasource.NewReader(kafkasource.Options{
		Connector: f.Source.Connector, Topics: f.Source.Topics, Earliest: f.Source.Earliest,
		Group:  f.Source.Group,
		Memory: func() int64 { return f.s.current.Load().memory },
		Turn:   &f.s.sourceTurn,
		Warn:   func(text string) { f.s.o.Log.Warn("Source " + f.name + ": " + text) },
	})
}

// readSource fills the mailbox from the flow's source until ctx ends or the store fails.
func (r *runner) readSource(ctx context.Context, c *broker.Consumer) error {
	s := r.f.s
	stored, _, err := s.o.Broker.Store().Get(format.FlowSourceTable, r.id)
	if err != nil {
		return err
	}
	return r.f.reader.Run(ctx, stored, sourceQueue{r, c})
}

// sourceQueue is the mailbox of a source's action, as its reader sees it.
type sourceQueue struct {
	r *runner
	c *broker.Consumer
}

// Store implements source.Queue.
func (q sourceQueue) Store(records [][]byte, checkpoint []byte) error {
	u := broker.Unit{
		Put: []store.Value{{Table: format.FlowSourceTable, Key: q.r.id, Data: checkpoint}},
	}
	topic := lang.RecordTopics + q.r.f.name
	for _, record := range records {
		u.Publish = append(u.Publish,
			&store.Message{Topic: topic, Payload: record, QoS: 1, Origin: store.OriginFlow})
	}
	err := part.CommitAndWait(q.c, u)
	if errors.Is(err, mqtt.QuotaExceeded) {
		return kafkasource.ErrNoRoom
	}
	return err
}

// IsShort implements source.Queue.
func (q sourceQueue) IsShort() bool { return !q.r.f.s.o.Broker.HasRoom() }

// HasRoom implements source.Queue.
func (q sourceQueue) HasRoom() bool {
	if q.r.f.s.current.Load().managed.Paused[q.r.f.name] || q.IsShort() {
		return false
	}
	session, ok := q.r.f.s.o.Broker.Session(q.r.id, "")
	if !ok {
		return true // The commit fails, and says why.
	}
	queued, _ := session.Queue() // After an error of the store the broker ends.
	return q.c.Waiting() < sourceQueueRecords && queued.Bytes < sourceQueueBytes
}

// isOwnRecord reports whether a message has a record that the flow's reader has queued.
func (f *running) isOwnRecord(m *store.Message) bool {
	name, isRecord := strings.CutPrefix(m.Topic, lang.RecordTopics)
	return isRecord && f.reader != nil && name == f.name
}

var errNoSource = errors.New("it is a record of Kafka, and the flow is no longer a source")

// fillRecord is fill for a job with a queued record.
func (f *running) fillRecord(to *lang.Message, j *job) error {
	if !f.isOwnRecord(j.m) {
		return errNoSource
	}
	f.fill(to, j.m, j.id)
	return kafkasource.Unpack(to)
}

// describeSource adds what the reader knows to the status of a flow.
func (f *running) describeSource(to *Status) {
	if f.reader == nil {
		return
	}
	reader := f.reader.Status()
	to.Topics = []string{}
	to.Source = &SourceStatus{Topics: f.Source.Topics, Lag: reader.Lag}
	if reader.Skipped > 0 {
		to.Actions[0].Dropped[skippedCause] = reader.Skipped
	}
	if n := f.tombstones.Load(); n > 0 {
		to.Actions[0].Dropped[tombstoneCause] = n
	}
	if reader.Problem != nil && to.Problem == "" {
		to.Problem = "Kafka: " + f.tell(reader.Problem).Error()
	}
}

// MemoryUsers returns the records that each source has just fetched, or not stored yet.
func (s *Flows) MemoryUsers() (all []part.MemoryUser) {
	for name, f := range s.current.Load().flows {
		if f.reader != nil {
			user := part.MemoryUser{Name: "the source " + name, Bytes: f.reader.RecentlyBuffered()}
			all = append(all, user)
		}
	}
	return all
}

// errTombstone says that a record has no value, and that the topic is made of fields of the value.
var errTombstone = errors.New("the record is a tombstone")

// isTombstone reports whether a message is a record without a value, which stands for a deletion.
// A template that reads a field of the value fails for it.
func (p *publisher) isTombstone(m *lang.Message) bool { return p.ofSource && len(m.Payload) == 0 }

// ForSource implements flowfile.RecordPublisher.
func (p *publisher) ForSource(value *lang.Template) {
	p.ofSource = true
	p.payload = cmp.Or(p.payload, value)
}

var errEmptyLevel = errors.New("a placeholder in the topic has no value for this record")

// checkRecordTopic returns an error if a record must not choose this topic. A record without a key
// would otherwise go to a topic that was meant for no one.
func (p *publisher) checkRecordTopic(name []byte, o lang.Output) error {
	if strings.HasPrefix(string(name), "$") {
		return fmt.Errorf("a source cannot publish to %.200q, which begins with $", name)
	}
	return p.topic.Values(o, func(v value.Value) error {
		if !v.Defined() || v.Kind() == value.Text && v.Text() == "" {
			return errEmptyLevel
		}
		return nil
	})
}

// maxPayloadOf returns the size of the largest payload that a client may publish.
func maxPayloadOf(cfg *config.Config) int {
	limit := cmp.Or(cfg.MaxPacketSize, mqtt.MaxPacketSize)
	return int(min(limit, cmp.Or(cfg.MessageSizeLimit, limit)))
}

// checkRecordSize returns an error if a source would publish more than a client may.
func (f *running) checkRecordSize(m *store.Message) error {
	if limit := f.s.current.Load().maxPayload; f.reader != nil && len(m.Payload) > limit {
		return fmt.Errorf("the payload has %d bytes, and message_size_limit and max_packet_size "+
			"allow %d", len(m.Payload), limit)
	}
	return nil
}
