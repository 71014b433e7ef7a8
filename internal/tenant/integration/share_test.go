package integration_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// These tests give a tenant small limits, because memory_limit would count all parallel tests.

func (s *site) limit(tenant, lines string) {
	s.Helper()
	s.do("PATCH", "/tenants/"+tenant, object{"limits": lines}, nil)
}

func (s *site) connectClean(tenant, id string) *servertest.Client {
	s.Helper()
	p := login(id, "ann@"+tenant, tenant)
	p.Properties.SetSessionExpiry(0)
	return s.at(0, p, mqtt.Success)
}

// subscribeUntilRefused returns how many filters were accepted, and the reason for the refusal.
func (s *site) subscribeUntilRefused(c *servertest.Client, format string) (n int, why string) {
	s.Helper()
	for ; n < 1000; n++ {
		c.Send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
			{Filter: fmt.Sprintf(format, n), Options: 1},
		}})
		if ack := servertest.Expect[*mqtt.Suback](c); ack.Reasons[0].Failed() {
			s.equal("SUBACK", ack.Reasons[0], mqtt.QuotaExceeded)
			return n, string(ack.Properties.ReasonString)
		}
	}
	return n, ""
}

func (s *site) names(what, text, want string) {
	s.Helper()
	if !strings.Contains(text, want) {
		s.Errorf("%s: got %q, want %q in it", what, text, want)
	}
}

var longFilter = "%03d/" + strings.Repeat("x", 60_000)

func TestSubscriptionsCountAsStoredAlsoAfterARestart(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant stored=1M")
	n, why := s.subscribeUntilRefused(s.connect("a", "greedy"), longFilter)
	s.equal("filters", n, 16)
	s.names("reason", why, "stored=1M")
	s.restart()
	var report json.RawMessage
	s.do("GET", "/usage?tenant=a", nil, &report)
	s.names("usage", string(report), fmt.Sprint(`"stored_bytes":`, 16*(len("$tenant/a/")+60_004)))
	n, _ = s.subscribeUntilRefused(s.connect("a", "next"), longFilter)
	s.equal("filters after the restart", n, 0)
	s.connect("b", "quiet").Subscribe(fmt.Sprintf(longFilter, 0), 1)
}

func TestATenantBeyondItsMemoryOpensWholeAndIsAProblem(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant memory=3M")
	n, why := s.subscribeUntilRefused(s.connect("a", "greedy"), longFilter)
	s.equal("filters", n, 43)
	s.names("reason", why, "memory=3M")
	s.connect("a", "greedy").Subscribe(fmt.Sprintf(longFilter, 0), 1)

	s.limit("a", "limit per=tenant memory=1M")
	s.restart()
	session, _ := s.Broker().Session("greedy", "$tenant/a/")
	s.equal("restored filters", len(session.Subscriptions()), 43)
	s.at(0, login("next", "ann@a", "a"), mqtt.QuotaExceeded)
	s.connect("a", "greedy").Subscribe(fmt.Sprintf(longFilter, 0), 1)
	s.connectClean("a", "clean").Subscribe("t", 1)
	s.connect("b", "quiet")
	var problems any
	s.do("GET", "/problems", nil, &problems)
	s.names("problems", fmt.Sprint(problems), "tenant a need 2.6 MB, which is beyond memory=1M")
}

func TestRetainedMessagesLeaveMemoryForLogins(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant memory=1M")
	c, n := s.connect("a", "c"), 0
	retain := func(n int, payload string) mqtt.ReasonCode {
		return c.PublishPacket(mqtt.Publish{
			Topic: fmt.Append(nil, n), Payload: []byte(payload), QoS: 1, Retain: true,
		})
	}
	for n < 100 && !retain(n, strings.Repeat("x", 50_000)).Failed() {
		n++
	}
	s.equal("retained messages", n, 14)
	s.connect("a", "next").Subscribe("t", 1)
	s.equal("replacing fails", retain(0, strings.Repeat("y", 50_000)).Failed(), false)
	s.equal("clearing fails", retain(0, "").Failed(), false)
	s.equal("a new one fails", retain(n, strings.Repeat("x", 50_000)).Failed(), false)
}

func TestAClientThatNeverAcknowledgesLosesOnlyItsOwnMessages(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant buffered=1M")
	stalled, quick := s.connectClean("a", "stalled"), s.connectClean("a", "quick")
	stalled.Subscribe("t", 1)
	quick.Subscribe("t", 1)
	publisher := s.connectClean("a", "publisher")
	for range 200 {
		publisher.Publish("t", strings.Repeat("x", 20_000), 1)
		quick.Acknowledge(quick.Message())
	}
	session, _ := s.Broker().Session("stalled", "$tenant/a/")
	q, err := session.Queue()
	s.check(err)
	if q.Bytes == 0 || q.Bytes > 520_000 {
		t.Errorf("%d bytes wait for it", q.Bytes)
	}
	dropped := int(session.Traffic(session.Client().ConnectedAt()).Dropped)
	s.equal("inflight, queued and dropped", q.InFlight+q.Messages+dropped, 200)
}

func TestAMessageForManyClientsIsChargedOnce(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant buffered=4M")
	var all []*servertest.Client
	for i := range 40 {
		all = append(all, s.connectClean("a", fmt.Sprint(i)))
		all[i].Subscribe("firmware", 1)
	}
	s.connectClean("a", "publisher").Publish("firmware", strings.Repeat("x", 500_000), 1)
	for _, c := range all {
		s.equal("size", len(c.Message().Payload), 500_000)
	}
}

func TestStoredQueuesArriveWholeThroughSmallBuffers(t *testing.T) {
	t.Parallel()
	s := start(t)
	random := testenv.Random(t)
	s.limit("a", "limit per=tenant buffered=200k")
	var all []*servertest.Client
	for i := range 6 {
		all = append(all, s.connect("a", fmt.Sprint(i)))
		all[i].Subscribe("t", 1)
	}
	publisher := s.connectClean("a", "publisher")
	for i := range 150 {
		payload := fmt.Sprintf("%03d", i) + strings.Repeat("x", 1<<random.IntN(12))
		s.equal("PUBACK", publisher.Publish("t", payload, 1), mqtt.Success)
	}
	for i := range 150 {
		for _, c := range all {
			p := c.Message()
			s.equal("message", string(p.Payload[:3]), fmt.Sprintf("%03d", i))
			c.Acknowledge(p)
		}
	}
}

func TestIncompletePacketsAreCharged(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant buffered=500k")
	c := s.connect("a", "c")
	large := mqtt.Publish{Topic: []byte("t"), Payload: make([]byte, 1_000_000)}
	packet := large.Append(nil, mqtt.V5)
	_, _ = c.Write(packet[:len(packet)-1]) // the broker may close the connection earlier
	end := servertest.Expect[*mqtt.Disconnect](c)
	s.equal("DISCONNECT", end.Reason, mqtt.QuotaExceeded)
	s.names("reason", string(end.Properties.ReasonString), "buffered=500k")
}

func TestAPacketOfVeryManyPartsIsChargedBeforeItIsDecoded(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant buffered=8M")
	properties := &mqtt.Publish{Topic: []byte("t"), QoS: 1, PacketID: 1}
	filters := &mqtt.Subscribe{PacketID: 1}
	for range 100_000 {
		properties.Properties.AddUser("", "")
		filters.Subscriptions = append(filters.Subscriptions, mqtt.Subscription{Filter: "a"})
	}
	for _, p := range []mqtt.Packet{properties, filters} {
		c := s.connectClean("a", "c")
		c.Send(p)
		s.ends(c, mqtt.QuotaExceeded)
	}
	c := s.connectClean("a", "c")
	s.equal("zeros fail", c.Publish("t", strings.Repeat("\x00", 1_000_000), 1).Failed(), false)
	filters.Subscriptions = filters.Subscriptions[:10_000]
	c.Send(filters)
	s.equal("reasons", len(servertest.Expect[*mqtt.Suback](c).Reasons), 10_000)
}

func TestQueuesWithoutPersistenceCountAsMemory(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.config.DataDir = ""
	s.run()
	s.add("a")
	s.limit("a", "limit per=tenant memory=1M")
	s.connect("a", "stalled").Subscribe("t", 1)
	publisher, n := s.connectClean("a", "publisher"), 0
	for n < 100 && publisher.Publish("t", strings.Repeat("x", 100_000), 1) == mqtt.Success {
		n++
	}
	s.equal("messages, all of them inflight", n, 7)
}

func TestTheDefaultsOfTenantsCanBeRaisedOnlyByTheBroker(t *testing.T) {
	t.Parallel()
	s := start(t)
	const raised = "limit shared_subscriptions=200 name_size=20k"
	s.do("PUT", "/tenants/a/rules", object{"rules": "default allow\n" + raised}, nil)
	s.limit("b", raised)
	longID := strings.Repeat("c", 10_000)
	s.at(0, login(longID, "ann@a", "a"), mqtt.ClientIdentifierNotValid)
	n, why := s.subscribeUntilRefused(s.connect("a", "c"), "$share/g%d/#")
	s.equal("groups", n, 100)
	s.names("reason", why, "shared_subscriptions=100")
	n, _ = s.subscribeUntilRefused(s.connect("b", longID), "$share/g%d/#")
	s.equal("groups with a limit line", n, 200)

	s.limit("b", "")
	s.restart()
	s.connect("b", longID).Subscribe("$share/g199/#", 1) // what is stored stays usable
}

func TestAFlowCannotRetainMoreThanTheLimitAtOnce(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant retained=3")
	s.do("PUT", "/flows/f?tenant=a", object{
		"sql":     "FOREACH payload.all AS n DO n FROM 'in'",
		"actions": []object{{"topic": "out/${n}", "retain": true}},
	}, nil)
	c := s.connectClean("a", "c")
	c.Subscribe("out/#", 1)
	c.Publish("in", `{"all":[1,2,3,4,5,6,7,8]}`, 1)
	c.Publish("in", `{"all":[9,9,9,9,10]}`, 1)
	s.equal("first result", string(c.Message().Topic), "out/9")
}

func request(response string) mqtt.Publish {
	p := mqtt.Publish{Topic: []byte("ask"), QoS: 1}
	p.Properties.SetResponseTopic(response)
	return p
}

func TestResponseTopicsStayInTheirTenant(t *testing.T) {
	t.Parallel()
	for option, seen := range map[string]string{"false": "reply", "true": "$tenant/a/reply"} {
		s := newSite(t, "tenant_response_topics "+option, "allow_anonymous true",
			"rules_file DIR/rules")
		s.file("rules", "default allow\nallow read,write tenant!=* topic=$tenant/#")
		s.run()
		s.add("a")
		backend, device := s.at(0, login("backend", "", ""), mqtt.Success), s.connect("a", "device")
		backend.Subscribe("$tenant/+/ask", 0)
		device.Subscribe("ask", 1)

		s.equal("PUBACK", device.PublishPacket(request("$tenant/b/cmd")), mqtt.NotAuthorized)
		withWill := login("other", "ann@a", "a")
		withWill.Will = &mqtt.Will{Topic: "ask", Properties: request("$tenant/b/cmd").Properties}
		s.at(0, withWill, mqtt.NotAuthorized)

		s.equal("PUBACK", device.PublishPacket(request("reply")), mqtt.Success)
		s.equal("for the backend", string(backend.Message().Properties.ResponseTopic), seen)
		s.equal("for the tenant", string(device.Message().Properties.ResponseTopic), "reply")
	}
}

func TestAnAbandonedSessionLeavesHalfOfAQuotaToItsTenant(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant stored=300k")
	s.connect("a", "gone").Subscribe("t", 1)
	s.leaveSession("gone")
	publisher := s.connectClean("a", "publisher")
	payload := strings.Repeat("x", 100-len("$tenant/a/t"))
	session, _ := s.Broker().Session("gone", "$tenant/a/")
	queued := func() int {
		q, err := session.Queue()
		s.check(err)
		return q.Messages
	}
	for range 8 { // These are more than the quota holds.
		for range 500 {
			s.equal("PUBACK", publisher.Publish("t", payload, 1), mqtt.Success)
		}
		testenv.Until(t, "the queue has at most half", func() bool { return queued() <= 1550 })
	}
	if queued() < 1400 {
		t.Errorf("the queue has only %d messages", queued())
	}
}

func TestALongQueueGivesWayToTheFloorsOfItsTenantsOtherQueues(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.limit("a", "limit per=tenant stored=600k")
	publisher := s.connectClean("a", "publisher")
	payload := strings.Repeat("x", 100-len("$tenant/a/0"))
	// The first queue takes half of the quota. Beside it, the four floors would not fit.
	for n, count := range []int{3000, 950, 950, 950, 950} {
		name := strconv.Itoa(n)
		s.connect("a", name).Subscribe(name, 1)
		s.leaveSession(name)
		for range count {
			testenv.Until(t, "the message is accepted", func() bool {
				return publisher.Publish(name, payload, 1) == mqtt.Success
			})
		}
	}
}
