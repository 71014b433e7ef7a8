package source

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/flow/sink/kafka"
	"github.com/uniomq/unio/internal/testkit/golden"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// site has a Kafka server with the topic t, and is the Queue of the readers that a test starts.
type site struct {
	*testing.T
	server    *kfake.Cluster
	client    *kgo.Client
	connector sink.Connector
	full      atomic.Bool
	short     atomic.Bool

	mu         sync.Mutex
	values     []string
	checkpoint []byte
	warnings   []string
	afterStore func()
}

func newSite(t *testing.T) *site {
	t.Parallel()
	return anotherSite(t)
}

func anotherSite(t *testing.T) *site {
	s := &site{T: t}
	var err error
	s.server, err = kfake.NewCluster(kfake.NumBrokers(2), kfake.SeedTopics(1, "t"))
	s.must(err)
	t.Cleanup(s.server.Close)
	s.client = s.newClient()
	text := fmt.Sprintf("[connector.k]\ntype = 'kafka'\nservers = [%q]", s.server.ListenAddrs()[0])
	f, err := flowfile.Parse("", []byte(text), map[string]sink.Kind{"kafka": kafka.New})
	s.must(err)
	t.Cleanup(f.Close)
	s.connector = f.Connectors["k"]
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) newClient(more ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(more, kgo.SeedBrokers(s.server.ListenAddrs()...),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	s.must(err)
	s.Cleanup(client.Close)
	return client
}

// produce uses a new client, which knows the topics as they are now.
func (s *site) produce(topic string, partition int32, values ...string) {
	s.Helper()
	client := s.newClient()
	for _, v := range values {
		record := &kgo.Record{Topic: topic, Partition: partition, Value: []byte(v)}
		s.must(client.ProduceSync(s.Context(), record).FirstErr())
	}
}

func (s *site) request(r kmsg.Request) kmsg.Response {
	s.Helper()
	response, err := s.client.Request(s.Context(), r)
	s.must(err)
	return response
}

func (s *site) createTopic(name string) {
	request, t := kmsg.NewPtrCreateTopicsRequest(), kmsg.NewCreateTopicsRequestTopic()
	t.Topic, t.NumPartitions, t.ReplicationFactor = name, 1, 1
	request.Topics = append(request.Topics, t)
	s.request(request)
}

func (s *site) HasRoom() bool { return !s.full.Load() && !s.short.Load() }

func (s *site) IsShort() bool { return s.short.Load() }

func (s *site) Store(records [][]byte, checkpoint []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, data := range records {
		var r storedRecord
		if err := json.Unmarshal(data, &r); err != nil {
			return err
		}
		s.values = append(s.values, r.Value)
	}
	s.checkpoint = checkpoint
	if s.afterStore != nil {
		s.afterStore()
	}
	return nil
}

const testMemory = 32 << 20

// start runs a Reader from the last checkpoint, and returns when it has stored one.
func (s *site) start(o Options) (_ *Reader, stop func()) {
	o.Connector, o.CheckPeriod = s.connector, 100*time.Millisecond
	o.Memory = func() int64 { return testMemory }
	o.Warn = func(text string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.warnings = append(s.warnings, text)
	}
	r, stored := NewReader(o), s.checkpoint
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = r.Run(ctx, stored, s) }) // It ends with the error of ctx.
	stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(stop)
	s.await("a checkpoint", func() bool { return s.checkpoint != nil })
	return r, stop
}

func (s *site) await(what string, holds func() bool) {
	s.Helper()
	testenv.Eventually(s.T, func() error {
		s.mu.Lock()
		defer s.mu.Unlock()
		if !holds() {
			return fmt.Errorf("want %s; got %q, %q, %s", what, s.values, s.warnings, s.checkpoint)
		}
		return nil
	})
}

func (s *site) awaitValues(want ...string) {
	s.Helper()
	s.await(fmt.Sprint(want), func() bool { return slices.Equal(s.values, want) })
}

var topicT = []string{"t"}

func TestLatestIsFixedAtTheFirstStartAndANewPartitionIsReadWhole(t *testing.T) {
	s := newSite(t)
	s.produce("t", 0, "old")
	_, stop := s.start(Options{Topics: topicT})
	stop()
	s.produce("t", 0, "while stopped")
	_, stop = s.start(Options{Topics: topicT})
	s.awaitValues("while stopped")
	stop()
	request, topic := kmsg.NewPtrCreatePartitionsRequest(), kmsg.NewCreatePartitionsRequestTopic()
	topic.Topic, topic.Count = "t", 2
	request.Topics = append(request.Topics, topic)
	s.request(request)
	s.produce("t", 1, "new partition")
	s.start(Options{Topics: topicT})
	s.awaitValues("while stopped", "new partition")
}

func TestDeletedRecordsAreCounted(t *testing.T) {
	s := newSite(t)
	_, stop := s.start(Options{Topics: topicT})
	stop()
	s.produce("t", 0, "0", "1", "2", "3")
	request := kmsg.NewPtrDeleteRecordsRequest()
	request.Topics = []kmsg.DeleteRecordsRequestTopic{
		{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 3}}},
	}
	s.request(request)
	r, _ := s.start(Options{Topics: topicT})
	s.awaitValues("3")
	s.await("a warning", func() bool { return len(s.warnings) == 1 })
	if got := r.Status().Skipped; got != 3 {
		t.Errorf("%d records were skipped", got)
	}
}

func TestAMissingTopicIsAProblemAndHoldsUpNoOther(t *testing.T) {
	s := newSite(t)
	r, _ := s.start(Options{Topics: []string{"later", "t"}})
	s.produce("t", 0, "a")
	s.awaitValues("a")
	if err := r.Status().Problem; !strings.Contains(fmt.Sprint(err), "later: it does not exist") {
		t.Errorf("the problem is %v", err)
	}
	s.createTopic("later")
	s.produce("later", 0, "b")
	s.awaitValues("a", "b")
	s.await("no problem", func() bool { return r.Status().Problem == nil })
}

func TestATopicThatWasCreatedAgainIsReadFromItsBeginning(t *testing.T) {
	s := newSite(t)
	_, stop := s.start(Options{Topics: topicT})
	s.produce("t", 0, "a")
	s.awaitValues("a")
	stop()
	request := kmsg.NewPtrDeleteTopicsRequest()
	request.TopicNames, request.Topics = topicT, []kmsg.DeleteTopicsRequestTopic{{Topic: new("t")}}
	s.request(request)
	s.createTopic("t")
	s.produce("t", 0, "b", "c")
	s.start(Options{Topics: topicT})
	s.awaitValues("a", "b", "c")
}

func TestOnlyCommittedRecordsAreReadAndTheGroupIsToldTheOffset(t *testing.T) {
	s := newSite(t)
	r, _ := s.start(Options{Topics: topicT, Group: "g"})
	client := s.newClient(kgo.TransactionalID("writer"))
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		s.must(client.BeginTransaction())
		record := &kgo.Record{Topic: "t", Value: fmt.Append(nil, "committed: ", end)}
		s.must(client.ProduceSync(t.Context(), record).FirstErr())
		s.must(client.EndTransaction(t.Context(), end))
	}
	s.awaitValues("committed: true")
	const next = 4 // There are two records, each with the marker of its transaction.
	testenv.Eventually(t, func() error {
		request := kmsg.NewPtrOffsetFetchRequest()
		request.Group = "g"
		topics := s.request(request).(*kmsg.OffsetFetchResponse).Topics
		if len(topics) != 1 || topics[0].Partitions[0].Offset != next || r.Status() != (Status{}) {
			return fmt.Errorf("the group has %+v, and the reader %+v", topics, r.Status())
		}
		return nil
	})
}

func TestTheLagGrowsWhileTheQueueIsFull(t *testing.T) {
	s := newSite(t)
	s.full.Store(true)
	r, _ := s.start(Options{Topics: topicT})
	s.produce("t", 0, "a", "b")
	s.await("a lag of 2", func() bool { return r.Status().Lag == 2 })
	s.full.Store(false)
	s.awaitValues("a", "b")
	s.await("no lag", func() bool { return r.Status().Lag == 0 })
}

func TestAServerThatIsGoneIsAProblem(t *testing.T) {
	s := newSite(t)
	r, _ := s.start(Options{Topics: topicT, RequestTimeout: time.Second})
	s.server.Close()
	s.await("a problem", func() bool { return r.Status().Problem != nil })
}

func TestTheStoredFormatsStayAsTheyAre(t *testing.T) {
	t.Parallel()
	position := &checkpoint{Cluster: "c", Topics: map[string]*topicPosition{
		"commands": {ID: "01", Next: map[int32]int64{0: 7, 1: 0}},
	}}
	record := encode(&kgo.Record{
		Topic: "commands", Partition: 1, Offset: 6, Timestamp: time.UnixMilli(1_700_000_000_000),
		Key: []byte("pump"), Value: []byte{0xff}, Headers: []kgo.RecordHeader{{Key: "by"}},
	})
	now := fmt.Appendf(nil, "%s\n%s\n", position.encode(), record)
	if stored := golden.Read(t, "source-1.jsonl", now); string(stored) != string(now) {
		t.Errorf("got %s, want %s", now, stored)
	}
	read, err := parseCheckpoint(position.encode())
	if err != nil || read.Topics["commands"].Next[0] != 7 {
		t.Errorf("got %+v, %v", read, err)
	}
	m := &lang.Message{Payload: record}
	if err := Unpack(m); err != nil || string(m.Payload) != "\xff" || m.Topic != "commands" {
		t.Errorf("got %s %q, %v", m.Topic, m.Payload, err)
	}
	newer := []byte(`{"version":2,"topic":"t"}`)
	_, err = parseCheckpoint(newer)
	if err == nil || Unpack(&lang.Message{Payload: newer}) == nil {
		t.Error("a newer version was read")
	}
}
