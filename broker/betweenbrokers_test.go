package broker_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/firstreceived"
	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/memory"
)

const roundTrip = 200 * time.Millisecond

// ofBridge returns the CONNECT of another Unio's Link.
func ofBridge() mqtt.Connect {
	p := stored("edge")
	p.Properties.AddUser("unio-bridge", "")
	return p
}

// subscribeAsBridge subscribes to the topic out with the options of a bridge.
func (c *client) subscribeAsBridge() {
	c.send(&mqtt.Subscribe{PacketID: 1, Subscriptions: []mqtt.Subscription{
		{Filter: "out", Options: mqtt.SubscribeOptions(2).Bridged()},
	}})
	c.read()
}

// queueUp publishes messages with a payload of size bytes on the topic out.
func queueUp(t *testing.T, b *broker.Broker, count, size int, qos byte) {
	t.Helper()
	for range count {
		inject(t, b, &store.Message{Topic: "out", QoS: qos, Payload: make([]byte, size)})
	}
}

// windows acknowledges all that is in flight after each round trip, and returns how many that were.
func (c *client) windows(b *broker.Broker, rounds int) (sizes []int) {
	for range rounds {
		time.Sleep(roundTrip)
		synctest.Wait()
		var acks []mqtt.Packet
		for inFlight := int(b.Stats().InFlight); len(acks) < inFlight; {
			if p, isMessage := c.read().(*mqtt.Publish); isMessage {
				acks = append(acks, &mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
			}
		}
		sizes = append(sizes, len(acks))
		c.send(acks...)
	}
	return sizes
}

func TestTheWindowOfALinkGrowsToWhatIsGranted(t *testing.T) {
	for name, c := range map[string]struct {
		version       mqtt.Version
		limits        broker.Limits
		granted       uint16
		payload, want int
	}{
		"a Unio":         {version: mqtt.V5, granted: 65535, want: 1024},
		"another broker": {version: mqtt.V5, granted: 100, want: 100},
		"a small grant":  {version: mqtt.V5, granted: 10, want: 10},
		"3.1.1":          {version: mqtt.V311, want: 20},
		"large messages": {
			version: mqtt.V5, granted: 65535, payload: 16 << 10, want: 64,
		},
		"a chosen window": {
			version: mqtt.V5, limits: broker.Limits{MaxInflight: 5}, granted: 65535,
			want: 5,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{Limits: c.limits})
			link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "out")})
			queueUp(t, b, 10*c.want, c.payload, 1)
			peer, ack := asBridge, mqtt.Connack{}
			peer.Connect.Version = c.version
			if c.granted > 0 {
				ack.Properties.SetReceiveMaximum(c.granted)
			}
			r := accept(t, link, peer, ack)
			got := r.windows(b, 9)
			if got[0] != min(c.want, 20) || slices.Max(got) != c.want {
				t.Errorf("%s: the windows are %v, want up to %d", name, got, c.want)
			}
			r.leave()
		})
	}
}

// The window holds what the link carries in a second, so that other packets do not wait for long.
func TestTheWindowOfASlowLinkStaysSmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const perSecond = 10
		b, _ := serve(t, broker.Options{})
		link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "out")})
		queueUp(t, b, 2000, 0, 1)
		r := accept(t, link, asBridge, mqtt.Connack{})
		for range 60 * perSecond {
			time.Sleep(time.Second / perSecond)
			r.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: r.message().PacketID})
		}
		synctest.Wait()
		if n := b.Stats().InFlight; n != 20+perSecond {
			t.Errorf("%d messages are in flight", n)
		}
		r.leave()
	})
}

func TestAServerWidensItsWindowsOnlyForABridge(t *testing.T) {
	asMosquitto := broker.Limits{ReceiveMaximum: 20}
	for _, c := range []struct {
		connect mqtt.Connect
		want    int
	}{{ofBridge(), 1024}, {stored("device"), 20}} {
		synctest.Test(t, func(t *testing.T) {
			b, l := serve(t, broker.Options{Limits: asMosquitto})
			other, ack := connect(t, l, c.connect)
			other.subscribeAsBridge()
			queueUp(t, b, 10*c.want, 0, 1)
			got := other.windows(b, 9)
			if slices.Max(got) != c.want || int(ack.Properties.ReceiveMaximum) != c.want {
				t.Errorf("%s gets %v, and may send %d; want %d", c.connect.ClientID, got,
					ack.Properties.ReceiveMaximum, c.want)
			}
		})
	}
}

// forgetfulStore is a crashedStore for the trimmer, too.
type forgetfulStore struct{ crashedStore }

func (s forgetfulStore) Peek(
	ref store.Ref, after uint64, dst []store.Delivery,
) ([]store.Delivery, error) {
	all, err := s.Store.Peek(ref, after, dst)
	for i := range all {
		all[i].Uncertain = all[i].State == store.Queued
	}
	return all, err
}

// The other broker keeps the packet ids of the messages at QoS 2 that it has got before a crash.
func TestAWideWindowThatMayHaveLeftIsNeitherDisplacedNorExpired(t *testing.T) {
	const widest, queued = 6, 5
	for _, c := range []struct {
		maxQueued int
		expiry    time.Duration
		want      int
	}{{queued, time.Hour, widest + queued}, {0, time.Second, widest}} {
		synctest.Test(t, func(t *testing.T) {
			b, l := serve(t, broker.Options{
				Store: forgetfulStore{crashedStore{memory.New()}},
				Limits: broker.Limits{
					MaxInflight: 2, MaxBridgeInflight: widest, MaxQueuedMessages: c.maxQueued,
					DropOldest: true,
				},
			})
			edge, _ := connect(t, l, ofBridge())
			edge.subscribeAsBridge()
			edge.send(new(mqtt.Disconnect))
			synctest.Wait()
			for range 30 {
				expires := time.Now().Add(c.expiry).UnixMilli()
				inject(t, b, &store.Message{Topic: "out", QoS: 2, Expires: expires})
			}
			time.Sleep(time.Minute)
			edge, _ = connect(t, l, ofBridge())
			isPubrel := func(packet string) bool { return packet[:6] == "PUBREL" }
			if got := slices.DeleteFunc(completeAll(edge), isPubrel); len(got) != c.want {
				t.Errorf("got %q, want %d messages", got, c.want)
			}
		})
	}
}

// datesOf returns the dates of first reception that a message has.
func datesOf(p *mqtt.Publish) (dates []int64) {
	for _, u := range p.Properties.User {
		if string(u.Name) == firstreceived.Property {
			date, _ := strconv.ParseInt(string(u.Value), 10, 64)
			dates = append(dates, date)
		}
	}
	return dates
}

func TestAMessageThatHasWaitedSaysWhenItWasFirstReceived(t *testing.T) {
	const hour = int64(time.Hour / time.Millisecond)
	for name, c := range map[string]struct {
		wait      time.Duration
		carried   int64 // This and the other dates count from the arrival; 0: there is none.
		hubsLead  int64
		maxPacket uint32
		want      []int64
	}{
		"no wait":                  {wait: roundTrip},
		"a weekend":                {wait: 60 * time.Hour, want: []int64{0}},
		"a second hop":             {wait: time.Hour, carried: -hour, want: []int64{-hour}},
		"a second hop, no wait":    {carried: -hour, want: []int64{-hour}},
		"a forged date":            {wait: time.Hour, carried: hour, want: []int64{0}},
		"a clock that is behind":   {wait: time.Hour, hubsLead: 9 * hour, want: []int64{9 * hour}},
		"a second hop's clock":     {carried: -hour, hubsLead: -hour, want: []int64{-2 * hour}},
		"a clock that is close":    {wait: time.Hour, hubsLead: 500, want: []int64{0}},
		"no room for the property": {wait: time.Hour, maxPacket: 60},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := serve(t, broker.Options{})
			link := openLink(t, b, broker.MailboxOptions{Filters: toGet(1, "out")})
			arrival := time.Now().UnixMilli()
			m := &store.Message{Topic: "out", QoS: 1, Payload: make([]byte, 40)}
			if c.carried != 0 {
				m.Properties = firstreceived.With(nil, arrival+c.carried)
			}
			inject(t, b, m)
			time.Sleep(c.wait)
			var ack mqtt.Connack
			hubsDate := time.Now().UnixMilli() + c.hubsLead
			ack.Properties.AddUser("unio-bridge", strconv.FormatInt(hubsDate, 10))
			peer := asBridge
			peer.MaxPacketSize = c.maxPacket
			r := accept(t, link, peer, ack)
			got := datesOf(r.message())
			for i := range got {
				got[i] -= arrival
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("%s: got %v, want %v", name, got, c.want)
			}
			r.leave()
		})
	}
}

// The central broker may be the one with the bridge, and fetch the messages of a site.
func TestAServerDatesWhatHasWaitedOnlyForABridge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, l := serve(t, broker.Options{})
		for _, p := range []mqtt.Connect{ofBridge(), stored("device")} {
			c, _ := connect(t, l, p)
			c.subscribeAsBridge()
			c.send(new(mqtt.Disconnect))
		}
		synctest.Wait()
		arrival := time.Now().UnixMilli()
		queueUp(t, b, 1, 0, 1)
		time.Sleep(time.Minute)
		bridge, _ := connect(t, l, ofBridge())
		if got := datesOf(bridge.message()); !slices.Equal(got, []int64{arrival}) {
			t.Errorf("the bridge gets %v, want %d", got, arrival)
		}
		device, _ := connect(t, l, stored("device"))
		if got := datesOf(device.message()); got != nil {
			t.Errorf("the device gets %v", got)
		}
	})
}

func TestNoMessageOfALinkOvertakesARefusedOne(t *testing.T) {
	for _, qos := range []byte{1, 2} {
		synctest.Test(t, func(t *testing.T) {
			const count = 300
			refusals := map[string]int{"0": 1, "120": 3, "121": 1}
			refuse := interceptor(func(_ *broker.Client, p *mqtt.Publish) error {
				if refusals[string(p.Payload)] == 0 {
					return nil
				}
				refusals[string(p.Payload)]--
				return mqtt.QuotaExceeded
			})
			edge, _ := serve(t, broker.Options{})
			_, hub := serve(t, broker.Options{Interceptors: []broker.Interceptor{refuse}})
			link := openLink(t, edge, broker.MailboxOptions{Filters: toGet(2, "out")})
			var want []string
			for i := range count {
				inject(t, edge, &store.Message{Topic: "out", QoS: qos, Payload: fmt.Append(nil, i)})
				want = append(want, fmt.Sprint("out ", i))
			}
			center := join(t, hub)
			l := &linked{t: t, link: link, to: hub, peer: asBridge}
			l.connect()
			center.expect(want...)
			l.disconnect()
		})
	}
}

func TestAValueThatANewerOneMayHavePassedIsNotRetainedByAnEdge(t *testing.T) {
	for name, c := range map[string]struct {
		newer      store.Message
		after      time.Duration
		isRetained bool
	}{
		"a later one at QoS 0":           {store.Message{ClientID: "a"}, time.Second, false},
		"the next one of its client":     {store.Message{ClientID: "a", QoS: 1}, 0, true},
		"another client's, at that time": {store.Message{ClientID: "b", QoS: 1}, 0, false},
		"another client's, later":        {store.Message{ClientID: "b", QoS: 1}, time.Second, true},
		"one that the edge has sent":     {store.Message{ClientID: "edge"}, 0, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, l := serve(t, broker.Options{})
			edge, _ := connect(t, l, ofBridge())
			edge.subscribeAsBridge()
			edge.send(&mqtt.Disconnect{})
			synctest.Wait()
			inject(t, b, &store.Message{
				Topic: "out", Payload: []byte("old"), ClientID: "a", QoS: 1, Retain: true,
			})
			<-time.After(c.after)
			c.newer.Topic, c.newer.Payload, c.newer.Retain = "out", []byte("new"), true
			inject(t, b, &c.newer)
			edge, _ = connect(t, l, ofBridge())
			if got := edge.message(); string(got.Payload) != "old" || got.Retain != c.isRetained {
				t.Errorf("before %s comes %v", name, got)
			}
		})
	}
}

func TestARefusedValueAtQoS0ArrivesOrIsRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		refusals := map[string][]error{
			"z/busy":   {mqtt.QuotaExceeded, mqtt.QuotaExceeded},
			"z/denied": {mqtt.NotAuthorized, mqtt.NotAuthorized},
		}
		refuse := interceptor(func(_ *broker.Client, p *mqtt.Publish) (err error) {
			if left := refusals[string(p.Topic)]; len(left) > 0 {
				err, refusals[string(p.Topic)] = left[0], left[1:]
			}
			return err
		})
		edge, _ := serve(t, broker.Options{})
		_, hub := serve(t, broker.Options{Interceptors: []broker.Interceptor{refuse}})
		link := openLink(t, edge, broker.MailboxOptions{Filters: toGet(retainAsPublished, "z/#")})
		center, rejected := join(t, hub), make(chan mqtt.ReasonCode, 2)
		l := &linked{t: t, link: link, to: hub, peer: asBridge}
		l.peer.MaxQoS = func(*store.Message) byte { return 0 }
		l.peer.Rejected = func(code mqtt.ReasonCode) { rejected <- code }
		l.connect()
		for _, name := range []string{"z/fine", "z/denied", "z/busy"} {
			injectRetained(t, edge, name, "on", 0)
		}
		<-time.After(time.Minute)
		if len(center.got) != 2 || len(rejected) != 1 {
			t.Fatalf("%d have arrived, and %d are rejected", len(center.got), len(rejected))
		}
		center.expect("z/fine on", "z/busy on")
		l.disconnect()
	})
}
