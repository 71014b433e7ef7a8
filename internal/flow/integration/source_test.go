package integration_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/testkit/uniotest"
	"github.com/uniomq/unio/mqtt"
)

// kafkaSite is a broker whose source "commands" reads the topic t of a Kafka server.
type kafkaSite struct {
	*testing.T
	address  string
	producer *kgo.Client
	config   *nodetest.Config
	node     *uniotest.Node
}

func fileLine(t *testing.T, option, text string) string {
	return option + " " + testenv.WriteFile(t, filepath.Join(t.TempDir(), option), text)
}

// startKafka starts only the server.
func startKafka(t *testing.T) *kafkaSite {
	t.Helper()
	server, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Close)
	s := &kafkaSite{T: t, address: server.ListenAddrs()[0]}
	s.producer, err = kgo.NewClient(kgo.SeedBrokers(s.address),
		kgo.DefaultProduceTopic("t"), kgo.ProducerBatchMaxBytes(8<<20))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.producer.Close)
	return s
}

// flowFile returns the option for a file with the source, which has some further keys.
func (s *kafkaSite) flowFile(keys string) string {
	return fileLine(s.T, "flow_file", fmt.Sprintf("[connector.k]\ntype = 'kafka'\nservers = [%q]\n"+
		"[source.commands]\nconnector = 'k'\ntopics = ['t']\nstart = 'earliest'\n%s",
		s.address, keys))
}

// newKafkaSite starts the server and the broker, which has some further options.
func newKafkaSite(t *testing.T, keys string, lines ...string) *kafkaSite {
	t.Helper()
	s := startKafka(t)
	s.config = nodetest.OnSocket(t, append(lines, "allow_anonymous true", "persistence true",
		"persistence_location "+t.TempDir(), s.flowFile(keys))...)
	s.start()
	return s
}

// numbered returns records whose values count from 0.
func numbered(n int) (records []*kgo.Record) {
	for i := range n {
		records = append(records, kgo.StringRecord(fmt.Sprint(i)))
	}
	return records
}

func (s *kafkaSite) start() { s.node = uniotest.Start(s.T, s.config.Parse(s.T), nil) }

func (s *kafkaSite) produce(records ...*kgo.Record) {
	s.Helper()
	if err := s.producer.ProduceSync(s.Context(), records...).FirstErr(); err != nil {
		s.Fatal(err)
	}
}

// connect connects the client with a persistent session.
func (s *kafkaSite) connect() *servertest.Client {
	login := mqtt.Connect{Version: mqtt.V5, ClientID: "device"}
	login.Properties.SetSessionExpiry(3600)
	return servertest.MustConnect(s.T, s.node.Addrs()[0], login)
}

func (s *kafkaSite) expect(c *servertest.Client, topic, payload string) *mqtt.Publish {
	s.Helper()
	m := c.Message()
	c.Acknowledge(m)
	if string(m.Topic) != topic || string(m.Payload) != payload {
		s.Fatalf("got %s %.80q, want %s %.80q", m.Topic, m.Payload, topic, payload)
	}
	return m
}

// awaitLetters returns the errors of the dead letters, once there are so many.
func (s *kafkaSite) awaitLetters(n int) (texts []string) {
	s.Helper()
	var list struct{ Items []flow.Letter }
	testenv.Eventually(s.T, func() error {
		err := s.node.Admin.Do(s.Context(), "GET", "/flows/commands/dead-letters", nil, nil, &list)
		if err == nil && len(list.Items) != n {
			return fmt.Errorf("there are %d dead letters", len(list.Items))
		}
		return err
	})
	for _, letter := range list.Items {
		texts = append(texts, letter.Failures[0].Message)
	}
	return texts
}

func TestASourcePublishesRecordsAsTheyAre(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = 'devices/${key}/cmd'\n"+
		"user_properties = {at = '${topic} ${partition} ${offset} ${headers.by}'}")
	c := s.connect()
	c.Subscribe("#", 2)
	c.Subscribe("$flow/#", 1)
	values := []string{"on", "", "\x00\xff\xfe", `{"b": 1.0, "a": "<\u0026>"}`, "007", "null"}
	values = append(values, strings.Repeat("\xff", 900_000), strings.Repeat("\x01", 900_000))
	for i, v := range values {
		record := &kgo.Record{
			Key: []byte("42"), Headers: []kgo.RecordHeader{{Key: "by", Value: []byte("ann")}},
		}
		if v != "" {
			record.Value = []byte(v)
		}
		s.produce(record)
		m := s.expect(c, "devices/42/cmd", v)
		got := fmt.Sprintf("%d %s", m.QoS, m.Properties.User)
		if want := fmt.Sprintf("1 [{at t 0 %d ann}]", i); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestASourceHasTheFieldsOfAValueInJSON(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = 'to/${value.id}'\npayload = '{\"do\": \"${value.do}\"}'\nqos = 2")
	c := s.connect()
	c.Subscribe("#", 2)
	s.produce(kgo.StringRecord(`{"id": 7, "do": "say \"hi\""}`))
	if m := s.expect(c, "to/7", `{"do": "say \"hi\""}`); m.QoS != 2 {
		t.Errorf("the QoS is %d", m.QoS)
	}
}

func TestASourceTurnsBadRecordsIntoDeadLetters(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = '${key}/cmd'\nuser = 'erp'", "message_size_limit 100",
		fileLine(t, "acl_file", "topic read #\nuser erp\ntopic deny secret/#\ntopic write #\n"))
	c := s.connect()
	c.Subscribe("#", 1)
	bad := []struct{ key, value, want string }{
		{"a+", "x", "wildcard"},
		{"$SYS", "x", "begins with $"},
		{"", "x", "no value"},
		{"secret", "x", "the user erp may not publish"},
		{"a", strings.Repeat("x", 101), "message_size_limit"},
		{"a", strings.Repeat("x", 5<<20), "offset 5 in partition 0"},
	}
	for _, b := range bad {
		s.produce(kgo.KeyStringRecord(b.key, b.value))
	}
	s.produce(kgo.KeyStringRecord("good", "x"))
	s.expect(c, "good/cmd", "x")
	for i, text := range s.awaitLetters(len(bad)) {
		if !strings.Contains(text, bad[i].want) {
			t.Errorf("the letter for the key %q says %q, want %q", bad[i].key, text, bad[i].want)
		}
	}
}

func TestASourceContinuesAfterARestartAtThePaceOfItsSubscriber(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = 'out'", "max_queued_messages 200")
	c := s.connect()
	c.Subscribe("out", 1)
	s.produce(kgo.StringRecord("before"))
	s.expect(c, "out", "before")
	c.Ping()
	if err := s.node.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	const backlog = 1000
	s.produce(numbered(backlog)...)
	s.start()
	c = s.connect()
	for i := range backlog {
		s.expect(c, "out", fmt.Sprint(i))
	}
}

func TestMistakesInASourceAreReportedWithTheirLines(t *testing.T) {
	t.Parallel()
	const start = "[connector.k]\ntype = 'kafka'\nservers = ['127.0.0.1:1']\n[source.s]\n"
	const valid = "connector = 'k'\ntopics = ['t']\ntopic = 'in/${key}'\n"
	back := func(where string) string {
		return "[flow.back]\nsql = \"SELECT * FROM 'in/#'" + where + "\"\n" +
			"[[flow.back.action]]\nconnector = 'k'\ntopic = 't'\n"
	}
	for keys, want := range map[string]string{
		valid:                                            "",
		valid + back(" WHERE clientid = 'a'"):            "",
		valid + back(""):                                 "f:8: the flow back writes the records of the source s",
		valid + "start = 'now'":                          "f:8: start: expected earliest or latest",
		valid + "payload = '${upper(valu)}'":             "f:8: payload: there is no field valu",
		valid + "retain = '${headerz.keep}'":             "f:8: retain: there is no field headerz",
		"connector = 'k'\ntopics = ['t']\ntopic = 'a/#'": "f:7: topic: expected a topic that does",
		valid + "workers = 2":                            "f:8: workers: this is not known here",
		valid + "[flow.s]\nsql = \"SELECT * FROM 'a'\"":  "f:4: expected a name",
		"connector = 'x'\ntopics = ['t']\ntopic = 'a'":   "f:5: connector: expected the name",
		"connector = 'k'\ntopics = ['t*']\ntopic = 'a'":  "f:6: topics: expected names",
		"connector = 'k'\ntopics = ['t']\ntopic = '$a'":  "f:7: topic: expected a topic that does",
		"connector = 'k'\ntopics = ['t']":                "f:4: topic: expected the topic",
	} {
		f, err := flowfile.Parse("f", []byte(start+keys), flow.Kinds)
		if err == nil {
			f.Close()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s\ngot %v, want %q", keys, err, want)
		}
	}
}

func TestASourceWaitsForSubscribersOnAllNodes(t *testing.T) {
	t.Parallel()
	s := startKafka(t)
	members := nodetest.NewCluster(t)
	var nodes []*uniotest.Node
	for range 3 {
		c := nodetest.OnSocket(t, "allow_anonymous true", "max_queued_messages 200",
			s.flowFile("topic = 'out'"))
		members.Add(t, c)
		nodes = append(nodes, uniotest.Start(t, c.Parse(t), nil))
	}
	nodetest.AwaitCopies(t, nodes[0].Admin, len(nodes))
	for _, n := range nodes { // A clean session stays on the node that has accepted it.
		c := servertest.MustConnect(t, n.Addrs()[0],
			mqtt.Connect{Version: mqtt.V5, ClientID: "device", CleanStart: true})
		c.Subscribe("out", 1)
		const backlog = 1000
		s.produce(numbered(backlog)...)
		slowly := time.NewTicker(time.Millisecond)
		for i := range backlog {
			<-slowly.C
			s.expect(c, "out", fmt.Sprint(i))
		}
		c.Send(new(mqtt.Disconnect))
	}
}

func TestAStalledSubscriberEndsThePacingOnlyForItself(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = 'out'", "max_queued_messages 200")
	stalled := servertest.MustConnect(t, s.node.Addrs()[0],
		mqtt.Connect{Version: mqtt.V5, ClientID: "stalled", CleanStart: true})
	stalled.Subscribe("out", 1)
	c := s.connect()
	c.Subscribe("out", 1)
	const backlog = 1500
	s.produce(numbered(backlog)...)
	slowly := time.NewTicker(time.Millisecond)
	for i := range backlog {
		<-slowly.C
		s.expect(c, "out", fmt.Sprint(i))
	}
}

func TestATombstoneIsAnEmptyPayload(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = 'd/${key.id}'\npayload = '${value.after}'\nretain = true\n"+
		"user_properties = {op = '${value.op}', from = '${topic}'}")
	c := s.connect()
	c.Subscribe("#", 1)
	key := []byte(`{"id":1}`)
	s.produce(&kgo.Record{Key: key, Value: []byte(`{"after":7,"op":"c"}`)}, &kgo.Record{Key: key})
	s.expect(c, "d/1", "7")
	if got := fmt.Sprintf("%s", s.expect(c, "d/1", "").Properties.User); got != "[{from t}]" {
		t.Errorf("its properties are %s", got)
	}
	s.awaitLetters(0)
}

func TestATombstoneWithoutATopicIsCounted(t *testing.T) {
	t.Parallel()
	s := newKafkaSite(t, "topic = 'd/${value.id}'")
	c := s.connect()
	c.Subscribe("#", 1)
	s.produce(&kgo.Record{}, kgo.StringRecord(`{"id":2}`))
	s.expect(c, "d/2", `{"id":2}`)
	s.awaitLetters(0)
	var list struct{ Items []flow.Status }
	err := s.node.Admin.Do(t.Context(), "GET", "/flows", nil, nil, &list)
	if err != nil || list.Items[0].Actions[0].Dropped["tombstone"] != 1 {
		t.Errorf("got %+v, %v", list.Items, err)
	}
}
