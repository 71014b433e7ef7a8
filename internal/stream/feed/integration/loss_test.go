package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/stream/queue"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const jobStream = "[stream.jobs]\nfilters = ['jobs/#']\n"

// awaitAway waits until the broker has noticed that a client has gone.
func (s *site) awaitAway(id string) {
	s.t.Helper()
	testenv.Until(s.t, id+" is away", func() bool {
		session, _ := s.Broker().Session(id, "")
		return session.Client() == nil
	})
}

// skipToSuback sends a SUBSCRIBE with an offset, and returns the messages that come before SUBACK.
func skipToSuback(c *servertest.Client, filter, offset string) (all []*mqtt.Publish) {
	wanted := []mqtt.Subscription{{Filter: filter, Options: 1}}
	p := &mqtt.Subscribe{PacketID: 1, Subscriptions: wanted}
	p.Properties.AddUser("stream-offset", offset)
	c.Send(p)
	for {
		m, ok := c.Receive().(*mqtt.Publish)
		if !ok {
			return all
		}
		all = append(all, m)
	}
}

func TestOnlyAChangedOffsetBeginsAnew(t *testing.T) {
	t.Parallel()
	s := startSite(t, jobStream)
	reader := s.connect(stored("reader"))
	subscribeFrom(reader, "$stream/jobs", "latest")
	s.check(reader.Close())
	s.awaitAway("reader")
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 1000)
	reader = s.connect(stored("reader"))
	early := skipToSuback(reader, "$stream/jobs", "latest")
	for _, p := range early {
		reader.Acknowledge(p)
	}
	expectNumbers(t, reader, "jobs/a", len(early)+1, 1000)
	subscribeFrom(reader, "$stream/jobs", "earliest")
	expectNumbers(t, reader, "jobs/a", 1, 1000)
}

func TestDroppingTheOldestSkipsNothingOfAStream(t *testing.T) {
	t.Parallel()
	s := startSite(t, jobStream, "queue_full oldest", "max_queued_messages 100")
	publisher := s.connect(clean("publisher"))
	publishNumbers(t, publisher, "jobs/a", 1, 200)
	p := stored("reader")
	p.Properties.SetReceiveMaximum(1)
	reader := s.connect(p)
	reader.Subscribe("live", 1)
	reader.Subscribe("$s/earliest/jobs/#", 1)
	reader.Message()
	s.check(reader.Close())
	s.awaitAway("reader")
	publishNumbers(t, publisher, "live", 1, 300)
	testenv.Until(t, "the queue is trimmed", func() bool {
		session, _ := s.Broker().Session("reader", "")
		// The limit is for waiting messages. Those that a drop has passed count as in flight.
		queue, _ := session.Queue()
		return queue.Messages <= 100
	})
	reader = s.connect(stored("reader"))
	for n, live := 1, 0; n <= 200 || live < 300; {
		m := reader.Message()
		reader.Acknowledge(m)
		if string(m.Topic) == "live" {
			live, _ = strconv.Atoi(string(m.Payload))
			if live <= 200 {
				t.Fatalf("got the live message %s, which is beyond the limit", m.Payload)
			}
			continue
		}
		if string(m.Payload) != fmt.Sprint(n) {
			t.Fatalf("got %s, want %d", m.Payload, n)
		}
		n++
	}
}

func TestTopicsCanKeepThePrefixOfTheirFilter(t *testing.T) {
	t.Parallel()
	s := startSite(t, jobStream+"keep = 10\n")
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 3)
	for i, prefix := range []string{"$history/=10/", "$s/=earliest/", "$stream/=jobs/"} {
		for _, p := range []mqtt.Connect{clean(fmt.Sprint("c", i)), stored(fmt.Sprint("s", i))} {
			c := s.connect(p)
			subscribeFrom(c, prefix+"jobs/#", "earliest")
			expectNumbers(t, c, prefix+"jobs/a", 1, 3)
		}
	}
}

func TestAWorkerThatHasComeTooEarlyGetsItsJobs(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	early := s.worker(clean("early"), 1, "$queue/work")
	away := s.worker(stored("away"), 1, "$share/work/jobs/#")
	s.check(away.Close())
	s.awaitAway("away")
	s.do("PUT /queues/work", object{"filter": "jobs/#"}, nil)
	s.awaitQueue("work", func(q queueStatus) bool { return q.MemberCount == 1 })
	away = s.connect(stored("away"))
	s.awaitQueue("work", func(q queueStatus) bool { return q.MemberCount == 2 })
	s.check(early.Close())
	s.awaitQueue("work", func(q queueStatus) bool { return q.MemberCount == 1 })
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 5)
	expectNumbers(t, away, "jobs/a", 1, 5)
	s.awaitQueue("work", isEmpty)
	if twice := away.Ping(); len(twice) > 0 {
		t.Errorf("the shared subscription has brought %s, too", twice[0].Payload)
	}
}

func TestABadJobBuriesNoGoodOnes(t *testing.T) {
	t.Parallel()
	s := startSite(t, work+"max_attempts = 3\n")
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 30)
	var c *servertest.Client
	for crashes, done := 0, 0; crashes < 3 || done < 29; {
		if c == nil {
			c = s.connect(mqtt.Connect{Version: mqtt.V311, ClientID: "worker", CleanStart: true})
			c.Subscribe("$queue/work", 1)
		}
		if p := c.Message(); string(p.Payload) == "1" {
			s.check(c.Close())
			s.awaitQueue("work", func(q queueStatus) bool { return q.MemberCount == 0 })
			c, crashes = nil, crashes+1
		} else {
			c.Acknowledge(p)
			done++
		}
	}
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.DeadLetters == 1 })
}

func TestALookAtAQueueTakesFewJobs(t *testing.T) {
	t.Parallel()
	s := startSite(t, work+"refuse_qos0 = false\n[queue.safe]\nfilter = 'jobs/#'\n")
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 1000)
	look := s.connect(clean("look"))
	if code, _ := look.TrySubscribe("$queue/safe", 0); code != mqtt.TopicFilterInvalid {
		t.Errorf("a queue with the defaults answers %v", code)
	}
	s.expectProblem("subscribe at QoS 1")
	look.Subscribe("$queue/work", 0)
	look.Message()
	s.check(look.Close())
	q := s.awaitQueue("work", func(q queueStatus) bool {
		return q.MemberCount == 0 && q.Unconfirmed > 0 && q.Messages+q.Unconfirmed == 1000
	})
	if q.Unconfirmed > 20 || q.Acknowledged > 0 {
		t.Errorf("got %+v", q)
	}

	var peeked struct{ Items []queue.PeekedMessage }
	s.do("GET /queues/safe/messages?after=2", nil, &peeked)
	if len(peeked.Items) != 20 || string(peeked.Items[0].Payload) != "3" {
		t.Errorf("got %+v", peeked)
	}
	s.worker(clean("worker"), 1, "$queue/safe").Message()
	var purged struct{ Count int }
	s.do("DELETE /queues/safe/messages", nil, &purged)
	s.awaitQueue("safe", func(q queueStatus) bool { return q.Messages == 1 && purged.Count == 999 })
}

func TestTheFullQueueOfATenantRefusesOnlyThatTenant(t *testing.T) {
	t.Parallel()
	s := startSite(t, "", "tenant_from user:@")
	s.addTenant("acme")
	s.do("PUT /queues/work?tenant=acme",
		object{"filter": "jobs/#", "max_messages": 2, "max_bytes": "1M"}, nil)
	own := s.connect(as("ann@acme", clean("own")))
	publishNumbers(t, own, "jobs/a", 1, 2)
	if code := own.Publish("jobs/a", "3", 1); code != mqtt.QuotaExceeded {
		t.Errorf("the tenant gets %v", code)
	}
	for range 3 {
		s.do("POST /publish", object{"topic": "$tenant/acme/jobs/a", "qos": 1}, nil)
	}
	s.awaitQueue("work?tenant=acme", func(q queueStatus) bool {
		return q.Messages == 2 && q.Dropped == 3
	})
}

func TestTheNamesOfPublishersCountInAQueue(t *testing.T) {
	t.Parallel()
	s := startSite(t, work+"max_bytes = '1M'\nrefuse_qos0 = false\n")
	c := s.connect(clean(strings.Repeat("x", 50_000)))
	publishNumbers(t, c, "jobs/a", 1, 20)
	before := s.awaitQueue("work", func(q queueStatus) bool { return q.Full })
	s.stop()
	s.start()
	s.awaitQueue("work", func(q queueStatus) bool { return q.Bytes == before.Bytes })
	s.connect(clean("worker")).Subscribe("$queue/work", 0)
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.Bytes == 0 })
}

func TestOperatorsCannotPublishIntoTheLogsOfTheBroker(t *testing.T) {
	t.Parallel()
	s := startSite(t, work, "delayed_messages true")
	const retry = "$CONTROL/queue/work/0/retry"
	for _, name := range []string{retry, strings.Replace(broker.DelayedFilter, "#", "1/a", 1)} {
		err := s.try("POST /publish", object{"topic": name, "qos": 1}, nil)
		if err == nil || !strings.Contains(err.Error(), "only the broker publishes") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestANewStreamHasWhatABridgeBringsAtOnce(t *testing.T) {
	t.Parallel()
	port := testenv.FreePort(t)
	remote := startSite(t, "", fmt.Sprint("listener ", port, " 127.0.0.1"))
	publisher := remote.connect(clean("publisher"))
	job := mqtt.Publish{Topic: []byte("jobs/a"), Payload: []byte("1"), QoS: 1, Retain: true}
	if code := publisher.PublishPacket(job); code.Failed() {
		t.Fatal(code)
	}
	s := startSite(t, jobStream+work,
		"connection far", fmt.Sprint("address 127.0.0.1:", port), "topic jobs/# in 1")
	expectNumbers(t, s.worker(clean("reader"), 5, "$s/earliest/jobs/#"), "jobs/a", 1, 1)
	expectNumbers(t, s.worker(clean("worker"), 5, "$queue/work"), "jobs/a", 1, 1)
}
