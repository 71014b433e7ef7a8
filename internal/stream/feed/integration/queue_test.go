package integration

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/stream/queue"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const work = `[queue.work]
filter = "jobs/#"
`

type queueStatus = queue.QueueStatus

func (s *site) awaitQueue(name string, so func(queueStatus) bool) (q queueStatus) {
	s.t.Helper()
	testenv.Eventually(s.t, func() error {
		q = queueStatus{}
		if err := s.try("GET /queues/"+name, nil, &q); err != nil {
			return err
		}
		if !so(q) || q.Problem == "no node runs it at the moment" {
			return fmt.Errorf("the queue is %+v", q)
		}
		return nil
	})
	return q
}

func isEmpty(q queueStatus) bool { return q.Messages == 0 }

func (s *site) expectProblem(text string) {
	s.t.Helper()
	var problems json.RawMessage
	s.do("GET /problems", nil, &problems)
	if !strings.Contains(string(problems), text) {
		s.t.Errorf("%q is not among the problems: %s", text, problems)
	}
}

// worker returns a member that takes only so many messages at once.
func (s *site) worker(p mqtt.Connect, window uint16, filter string) *servertest.Client {
	s.t.Helper()
	p.Properties.SetReceiveMaximum(window)
	c := s.connect(p)
	c.Subscribe(filter, 1)
	return c
}

func TestAQueueKeepsMessagesUntilAMemberAcknowledgesThem(t *testing.T) {
	t.Parallel()
	s := startSite(t, work+"refuse_qos0 = false\n")
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 500)
	first := s.worker(stored("first"), 5, "$queue/work")
	expectNumbers(t, first, "jobs/a", 1, 100)
	q := s.awaitQueue("work", func(q queueStatus) bool {
		return q.Messages == 400 && q.InFlight == 5
	})
	if len(q.Members) != 1 || q.Members[0].Client != "first" || q.Acknowledged != 100 {
		t.Errorf("got %+v", q)
	}
	s.check(first.Close())
	s.awaitQueue("work", func(q queueStatus) bool { return q.MemberCount == 0 })
	second := s.worker(clean("second"), 5, "$share/work/jobs/#")
	expectNumbers(t, second, "jobs/a", 101, 200)
	s.awaitQueue("work", func(q queueStatus) bool {
		return q.Messages == 300 && q.Redelivered == 5
	})

	s.stop()
	s.start()
	third := s.connect(mqtt.Connect{Version: mqtt.V311, ClientID: "third", CleanStart: true})
	third.Subscribe("$queue/work/jobs/#", 0)
	expectNumbers(t, third, "jobs/a", 201, 500)
	s.awaitQueue("work", isEmpty)
}

func TestMembersOfAQueueTakeTurns(t *testing.T) {
	t.Parallel()
	s := startSite(t, work)
	a, b := s.worker(clean("a"), 1, "$queue/work"), s.worker(clean("b"), 1, "$share/work/jobs/#")
	publisher := s.connect(clean("publisher"))
	publishNumbers(t, publisher, "jobs/a", 1, 2)
	ofA, ofB := a.Message(), b.Message()
	if string(ofA.Payload) == string(ofB.Payload) {
		t.Errorf("both have got %s", ofA.Payload)
	}
	b.Send(&mqtt.Unsubscribe{PacketID: 1, Filters: []string{"$share/work/jobs/#"}})
	if ack := servertest.Expect[*mqtt.Unsuback](b); ack.Reasons[0] != mqtt.Success {
		t.Errorf("unsubscribe: %v", ack.Reasons)
	}
	a.Acknowledge(ofA)
	b.Acknowledge(ofB)
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.MemberCount == 1 })
	publishNumbers(t, publisher, "jobs/a", 3, 6)
	expectNumbers(t, a, "jobs/a", 3, 6)
}

func TestMessagesThatFailBecomeDeadLetters(t *testing.T) {
	t.Parallel()
	s := startSite(t, work+"max_attempts = 2\n")
	publisher, spy := s.connect(clean("publisher")), s.connect(clean("spy"))
	spy.Subscribe("$CONTROL/#", 1)
	job := mqtt.Publish{Topic: []byte("jobs/a"), Payload: []byte("1"), QoS: 1}
	job.Properties.AddUser("letter", "of the publisher")
	if code := publisher.PublishPacket(job); code.Failed() {
		t.Fatal(code)
	}
	for range 2 {
		c := s.worker(clean("crashes"), 1, "$queue/work")
		c.Message()
		s.check(c.Close())
	}
	s.awaitQueue("work", func(q queueStatus) bool { return q.DeadLetters == 1 })
	publishNumbers(t, publisher, "jobs/a", 2, 2)
	c := s.worker(clean("refuses"), 1, "$queue/work")
	c.Send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: c.Message().PacketID, Reason: 0x99})
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.DeadLetters == 2 })
	s.expectProblem("it has dead letters")
	if got := spy.Ping(); len(got) > 0 {
		t.Errorf("a subscriber has got the dead letter %s", got[0].Topic)
	}

	var letters struct{ Items []queue.QueueLetter }
	s.do("GET /queues/work/dead-letters", nil, &letters)
	if all := letters.Items; len(all) != 2 || all[0].Topic != "jobs/a" || all[0].Attempts != 2 ||
		all[0].Client != "publisher" || string(all[1].Payload) != "2" ||
		!strings.Contains(all[1].Cause, "0x99") {
		t.Fatalf("got %+v", all)
	}
	s.do(fmt.Sprint("DELETE /queues/work/dead-letters?id=", letters.Items[1].ID), nil, nil)
	s.do("POST /queues/work/dead-letters/retry", nil, nil)
	if p := expectNumbers(t, c, "jobs/a", 1, 1); len(p.Properties.User) != 1 ||
		userProperty(p, "letter") != "of the publisher" {
		t.Errorf("the properties have become %q", p.Properties.User)
	}
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.DeadLetters == 0 })
}

func TestMembersGetTheJobsOfAnEarlierFilter(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	publisher := s.connect(clean("publisher"))
	for _, name := range []string{"old", "new"} {
		s.do("PUT /queues/work", map[string]string{"filter": name + "/#"}, nil)
		publishNumbers(t, publisher, name+"/a", 1, 3)
	}
	c := s.worker(clean("worker"), 1, "$share/work/new/#")
	expectNumbers(t, c, "old/a", 1, 3)
	expectNumbers(t, c, "new/a", 1, 3)
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.DeadLetters == 0 })
}

func TestDeadLettersAreBounded(t *testing.T) {
	t.Parallel()
	s := startSite(t, work+"max_bytes = \"1M\"\n")
	publisher, c := s.connect(clean("publisher")), s.worker(clean("refuses"), 1, "$queue/work")
	for range 5 {
		publisher.Publish("jobs/a", strings.Repeat("x", 40_000), 1)
		c.Send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: c.Message().PacketID, Reason: 0x80})
	}
	s.awaitQueue("work", func(q queueStatus) bool {
		return q.DeadLetters == 2 && q.DroppedLetters == 3
	})
	s.expectProblem("dead letters were dropped")
}

func TestAFullQueueRefusesPublishersUntilItsMessagesAreTooOld(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	s.do("PUT /queues/work", object{"filter": "jobs/#", "max_messages": 3}, nil)
	publisher := s.connect(clean("publisher"))
	publishNumbers(t, publisher, "jobs/a", 1, 2)
	publishNumbers(t, publisher, "jobs/a", 3, 3)
	if code := publisher.Publish("jobs/a", "4", 1); code != mqtt.QuotaExceeded {
		t.Errorf("a full queue answers %v", code)
	}
	s.expectProblem("it is full")
	s.do("PUT /queues/work", object{"filter": "jobs/#", "max_messages": 3, "max_age": "1s"}, nil)
	s.awaitQueue("work", func(q queueStatus) bool { return isEmpty(q) && q.Expired == 3 })
	s.expectProblem("messages expired")
	publishNumbers(t, publisher, "jobs/a", 5, 5)
}

func TestAMemberWithoutRightsCannotSpoilAQueue(t *testing.T) {
	t.Parallel()
	s := newSite(t, work+"max_attempts = 1\n", "acl_file DIR/acl")
	testenv.WriteFile(t, filepath.Join(s.config.Dir, "acl"),
		"topic write jobs/#\nuser ann\ntopic read jobs/#\n")
	s.start()
	stranger := s.worker(clean("stranger"), 20, "$queue/work")
	publishNumbers(t, s.connect(clean("publisher")), "jobs/a", 1, 50)
	s.awaitQueue("work", func(q queueStatus) bool {
		return len(q.Members) == 1 && q.Members[0].Undelivered == 50 && q.Problem != ""
	})
	expectNumbers(t, s.worker(as("ann", clean("ann")), 20, "$queue/work"), "jobs/a", 1, 50)
	q := s.awaitQueue("work", isEmpty)
	if got := stranger.Ping(); len(got) > 0 || q.DeadLetters > 0 {
		t.Errorf("the stranger has got %d messages, and made %d dead letters",
			len(got), q.DeadLetters)
	}
}

func TestAMessageThatWasNotDeliveredLeavesWhenItExpires(t *testing.T) {
	t.Parallel()
	s := newSite(t, work, "acl_file DIR/acl")
	testenv.WriteFile(t, filepath.Join(s.config.Dir, "acl"), "topic write jobs/#\n")
	s.start()
	s.worker(clean("stranger"), 20, "$queue/work")
	s.do("POST /publish", object{"topic": "jobs/a", "text": "x", "qos": 1, "expiry": 1}, nil)
	began := time.Now()
	s.awaitQueue("work", func(q queueStatus) bool {
		return isEmpty(q) && q.Expired == 1 && q.Problem == ""
	})
	if time.Since(began) > 25*time.Second { // After 30 seconds the member is offered it again.
		t.Error("the message has stayed until its next offer")
	}
}

func TestWrongRequestsForAQueueGetAReason(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	s.do("PUT /queues/work", object{"filter": "jobs/#"}, nil)
	c := s.connect(clean("member"))
	expectRefusal(t, subscribeFrom(c, "$queue/jobs/#", ""), mqtt.TopicFilterInvalid, "no queue")
	expectRefusal(t, subscribeFrom(c, "$queue/work/jobs/a", ""), mqtt.TopicFilterInvalid,
		"another filter")
	if code := c.Publish("$queue/work", "1", 1); code != mqtt.TopicNameInvalid {
		t.Errorf("publish: %v", code)
	}
	c.Subscribe("$queue/work", 1)
	s.do("DELETE /queues/work", nil, nil)
	if end := servertest.Expect[*mqtt.Disconnect](c); end.Reason != mqtt.TopicFilterInvalid {
		t.Errorf("the member of a deleted queue gets %v", end.Reason)
	}
}
