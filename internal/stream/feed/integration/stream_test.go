package integration

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

const plant = `[stream.plant]
filters = ["plant/#"]
`

func TestEachVersionReadsFromThePastIntoLiveMessages(t *testing.T) {
	t.Parallel()
	s := startSite(t, plant)
	publisher, last := s.connect(clean("publisher")), 600
	publishNumbers(t, publisher, "plant/a", 1, last)
	for qos, version := range []mqtt.Version{mqtt.V31, mqtt.V311, mqtt.V5} {
		c := s.connect(mqtt.Connect{Version: version, ClientID: "reader", CleanStart: true})
		c.Subscribe("$s/earliest/plant/#", mqtt.SubscribeOptions(qos))
		publishNumbers(t, publisher, "plant/a", last+1, last+100)
		expectNumbers(t, c, "plant/a", 1, last+100)
		last += 101
		publishNumbers(t, publisher, "plant/a", last, last)
		if p := expectNumbers(t, c, "plant/a", last, last); int(p.QoS) != qos {
			t.Errorf("got QoS %d, want %d", p.QoS, qos)
		}
	}
}

func TestAReaderBeginsAtItsOffset(t *testing.T) {
	t.Parallel()
	s := startSite(t, plant)
	publisher, first := s.connect(clean("publisher")), s.connect(clean("first"))
	publishNumbers(t, publisher, "plant/a", 1, 2)
	subscribeFrom(first, "$stream/plant", "")
	forged := mqtt.Publish{Topic: []byte("plant/a"), Payload: []byte("3"), QoS: 1, Retain: true}
	forged.Properties.AddUser("offset", "forged")
	forged.Properties.AddUser("unit", "bar")
	began := time.Now().Add(-time.Second)
	if code := publisher.PublishPacket(forged); code.Failed() {
		t.Fatal(code)
	}
	p := expectNumbers(t, first, "plant/a", 3, 3)
	micros, _ := strconv.ParseInt(userProperty(p, "ts"), 10, 64)
	offset := fmt.Sprint("0:3:", micros/1000)
	if userProperty(p, "offset") != offset || userProperty(p, "key") != "plant/a" ||
		userProperty(p, "unit") != "bar" || time.UnixMicro(micros).Before(began) {
		t.Errorf("got the properties %q", p.Properties.User)
	}
	testenv.Until(t, "the next millisecond", func() bool {
		return time.Now().UnixMicro() > micros+2000
	})
	publishNumbers(t, publisher, "plant/b", 1, 1)
	publishNumbers(t, publisher, "plant/a", 4, 5)
	for from, want := range map[string]int{
		"earliest": 1, "-15m": 1, offset: 4, strconv.FormatInt(micros+1, 10): 4,
	} {
		c := s.connect(clean("next"))
		subscribeFrom(c, "$stream/plant/+/a", from)
		expectNumbers(t, c, "plant/a", want, 5)
	}
}

func TestAHistoryGivesTheLastMessagesOfEachTopic(t *testing.T) {
	t.Parallel()
	s := startSite(t, "[stream.all]\nfilters = [\"#\"]\nkeep = 100\n")
	publisher := s.connect(clean("publisher"))
	for _, topic := range []string{"a", "b", "c"} {
		publishNumbers(t, publisher, topic, 1, 150)
	}
	s.stop()
	s.start()
	c := s.connect(clean("reader"))
	c.Subscribe("$history/40/#", 0)
	publishNumbers(t, s.connect(clean("publisher")), "a", 151, 151)
	for _, topic := range []string{"a", "b", "c"} {
		expectNumbers(t, c, topic, 111, 150)
	}
	expectNumbers(t, c, "a", 151, 151)
}

func TestAPersistentSessionContinuesAfterARestart(t *testing.T) {
	t.Parallel()
	s := startSite(t, plant+"partitions = 3\n")
	publishNumbers(t, s.connect(clean("publisher")), "plant/a", 1, 1500)
	exact, lossy := s.connect(stored("exact")), s.connect(stored("lossy"))
	exact.Subscribe("$s/earliest/plant/#", 2)
	lossy.Subscribe("$s/earliest/plant/#", 0)
	expectNumbers(t, exact, "plant/a", 1, 400)
	expectNumbers(t, lossy, "plant/a", 1, 1500)
	exact.Ping()
	s.stop()
	s.start()
	publishNumbers(t, s.connect(clean("publisher")), "plant/a", 1501, 1510)
	exact, lossy = s.connect(stored("exact")), s.connect(stored("lossy"))
	exact.Subscribe("$s/earliest/plant/#", 2) // Many clients subscribe again after each connect.
	expectNumbers(t, exact, "plant/a", 401, 1510)
	expectNumbers(t, lossy, "plant/a", 1501, 1510)
}

func TestWrongSubscriptionsGetAReason(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	c := s.connect(clean("reader"))
	c.Subscribe("$stream/plant", 1)
	c.Publish("$stream/plant", "an ordinary topic", 1)
	c.Acknowledge(c.Message())

	s.do("PUT /streams/plant", object{"filters": []string{"plant/#"}}, nil)
	for _, wrong := range []struct{ filter, offset, text string }{
		{"$stream/nope", "", `there is no stream "nope"`},
		{"$stream/#", "", "there is no stream"},
		{"$stream/plant/", "", "expected $stream/NAME"},
		{"$stream/plant/office/#", "", "no topics that match"},
		{"$stream/plant", "yesterday", `not "yesterday"`},
		{"$stream/plant", "5:1:1", "names a partition"},
		{"$s/earliest", "", "expected $stream/NAME"},
		{"$s/soon/plant/#", "", `not "soon"`},
		{"$s/earliest/#", "", "no stream has all topics"},
		{"$history/0/plant/#", "", "N from 1 to 10000"},
		{"$history/5/plant/#", "", "no stream with keep"},
	} {
		ack := subscribeFrom(c, wrong.filter, wrong.offset)
		expectRefusal(t, ack, mqtt.TopicFilterInvalid, wrong.text)
	}
	expectRefusal(t, subscribeFrom(c, "$share/g/$stream/plant", ""),
		mqtt.SharedSubscriptionsNotSupported, "cannot be shared")
	for _, topic := range []string{"$stream/plant", "$s/0/a", "$history/1/a"} {
		if code := c.Publish(topic, "forged", 1); code != mqtt.TopicNameInvalid {
			t.Errorf("publish to %s: %v", topic, code)
		}
	}
	old := s.connect(mqtt.Connect{Version: mqtt.V311, ClientID: "old", CleanStart: true})
	if code, err := old.TrySubscribe("$s/soon/plant/#", 0); code != 0x80 {
		t.Errorf("before MQTT 5.0: %v, %v", code, err)
	}
}

func TestAMountPointSeesItsPartOfAStream(t *testing.T) {
	t.Parallel()
	s := startSite(t, "[stream.all]\nfilters = [\"+/plant/#\", \"other/#\", \"site/$x\"]\n",
		"listener 0 DIR/mounted", "mount_point site/")
	publisher := s.connect(clean("publisher"))
	for _, topic := range []string{"other/a", "far/plant/a", "site/plant/a"} {
		publishNumbers(t, publisher, topic, 1, 2)
	}
	mounted := servertest.Addr(filepath.Join(s.config.Dir, "mounted"))
	for _, filter := range []string{"$stream/all", "$stream/all/#", "$s/earliest/plant/+"} {
		c := servertest.MustConnect(t, mounted, clean("reader"))
		subscribeFrom(c, filter, "earliest")
		if p := expectNumbers(t, c, "plant/a", 1, 2); userProperty(p, "key") != "plant/a" {
			t.Errorf("the key is %q", userProperty(p, "key"))
		}
	}
	c := servertest.MustConnect(t, mounted, clean("reader"))
	c.Subscribe("$stream/all/#", 1)
	publishNumbers(t, publisher, "site/$x", 1, 1)
	publishNumbers(t, publisher, "site/$stream/all/forged", 1, 1)
	publishNumbers(t, publisher, "site/plant/a", 3, 3)
	expectNumbers(t, c, "plant/a", 3, 3)
}

func TestATenantReadsOnlyItsOwnStreamsAndQueues(t *testing.T) {
	t.Parallel()
	s := startSite(t, "[stream.all]\nfilters = [\"$tenant/#\"]\n", "tenant_from user:@")
	clients := make(map[string]*servertest.Client)
	for i, name := range []string{"acme", "zeta"} {
		s.addTenant(name)
		s.do("PUT /streams/own?tenant="+name,
			object{"filters": []string{"#"}, "max_bytes": "1M"}, nil)
		s.do("PUT /queues/work?tenant="+name, object{"filter": "#", "max_bytes": "1M"}, nil)
		clients[name] = s.connect(as("ann@"+name, stored("device")))
		publishNumbers(t, clients[name], "a", i, i)
	}
	c := clients["zeta"]
	expectRefusal(t, subscribeFrom(c, "$stream/all", ""), mqtt.TopicFilterInvalid, "no stream")
	c.Subscribe("$s/earliest/#", 1)
	expectNumbers(t, c, "a", 1, 1)
	c.Subscribe("$share/work/#", 1)
	job := c.Message()
	c.Send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: job.PacketID, Reason: mqtt.UnspecifiedError})
	s.awaitQueue("work?tenant=zeta", func(q queueStatus) bool { return q.DeadLetters == 1 })
	s.do("POST /queues/work/dead-letters/retry?tenant=zeta", nil, nil)
	expectNumbers(t, c, "a", 1, 1)
	s.awaitQueue("work?tenant=zeta", func(q queueStatus) bool { return q.Messages == 0 })
	s.awaitQueue("work?tenant=acme", func(q queueStatus) bool { return q.Messages == 1 })
}

func TestADeniedTopicNeverComes(t *testing.T) {
	t.Parallel()
	s := newSite(t, plant, "acl_file DIR/acl")
	testenv.WriteFile(t, filepath.Join(s.config.Dir, "acl"),
		"topic write plant/#\ntopic read plant/open\n")
	s.start()
	publisher := s.connect(clean("publisher"))
	publishNumbers(t, publisher, "plant/secret", 1, 300)
	publishNumbers(t, publisher, "plant/open", 1, 2)
	for _, session := range []mqtt.Connect{clean("a"), stored("b")} {
		c := s.connect(session)
		subscribeFrom(c, "$stream/plant", "earliest")
		expectNumbers(t, c, "plant/open", 1, 2)
	}
}

func TestADeletedStreamEndsItsReaders(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	definition := object{"filters": []string{"plant/#"}}
	s.do("PUT /streams/plant", definition, nil)
	present, absent := s.connect(clean("present")), s.connect(stored("absent"))
	present.Subscribe("$stream/plant", 1)
	absent.Subscribe("$s/latest/plant/#", 1)
	s.check(absent.Close())
	testenv.Until(t, "the reader has left", func() bool { return len(s.Broker().Clients()) == 1 })
	s.do("DELETE /streams/plant", nil, nil)
	s.do("PUT /streams/plant", definition, nil)
	publishNumbers(t, s.connect(clean("publisher")), "plant/a", 1, 1)
	for _, c := range []*servertest.Client{present, s.connect(stored("absent"))} {
		end := servertest.Expect[*mqtt.Disconnect](c)
		if end.Reason != mqtt.TopicFilterInvalid ||
			!strings.Contains(string(end.Properties.ReasonString), "was deleted") {
			t.Errorf("got %v %q", end.Reason, end.Properties.ReasonString)
		}
	}
	again := s.connect(stored("absent"))
	again.Subscribe("$s/earliest/plant/#", 1)
	expectNumbers(t, again, "plant/a", 1, 1)
}

func TestAReaderFollowsTheNewFiltersOfItsStream(t *testing.T) {
	t.Parallel()
	s := startSite(t, "")
	s.do("PUT /streams/plant", object{"filters": []string{"a"}}, nil)
	c, publisher := s.connect(clean("reader")), s.connect(clean("publisher"))
	c.Subscribe("$stream/plant", 1)
	s.do("PUT /streams/plant", object{"filters": []string{"a", "b"}}, nil)
	publishNumbers(t, publisher, "b", 1, 3)
	expectNumbers(t, c, "b", 1, 3)
}

func TestBeingOvertakenIsACountedDrop(t *testing.T) {
	t.Parallel()
	const count = 60
	s := startSite(t, plant+"max_bytes = \"1M\"\n")
	c, publisher := s.connect(stored("reader")), s.connect(clean("publisher"))
	c.Subscribe("$stream/plant", 1)
	s.check(c.Close())
	testenv.Until(t, "the reader has left", func() bool { return len(s.Broker().Clients()) == 1 })
	for n := 1; n <= count; n++ {
		publisher.Publish("plant/a", fmt.Sprintf("%50000d", n), 1)
	}
	testenv.Until(t, "the stream is trimmed", func() bool {
		var status struct{ Bytes int }
		s.do("GET /streams/plant", nil, &status)
		return status.Bytes < 1200<<10
	})
	c = s.connect(stored("reader"))
	got := 0
	for last := ""; last != strconv.Itoa(count); got++ {
		p := c.Message()
		c.Acknowledge(p)
		last = strings.TrimSpace(string(p.Payload))
	}
	dropped := int(s.Broker().Stats().Dropped[broker.DropExpired])
	if dropped == 0 || got+dropped != count {
		t.Errorf("%d messages have come, and %d are counted as dropped", got, dropped)
	}
}
