package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// side says whether a history is to lie just inside an exception, or just outside it.
type side bool

const (
	inside  side = true
	outside side = false
)

func either[T any](which side, within, beyond T) T {
	if which == inside {
		return within
	}
	return beyond
}

// border builds a history on one side of an exception. Its name is that of the exception, and may
// go on after a comma.
type border struct {
	name  string
	build func(s stage, which side)
}

func TestEachExceptionEndsWhereItShould(t *testing.T) {
	hasBorder := make(map[string]bool)
	for _, all := range [][]border{
		repeatBorders, connectBorders, objectBorders, dropBorders, roomBorders(), valueBorders,
	} {
		for _, b := range all {
			name, _, _ := strings.Cut(b.name, ",")
			hasBorder[name] = true
			s := newStage()
			b.build(s, inside)
			if v := Judge(s.History); len(v.Failures) > 0 || v.Counts[ExceptionPrefix+name] == 0 {
				t.Errorf("%s does not excuse the history inside it: %+v", b.name, v)
			}
			s = newStage()
			b.build(s, outside)
			if v := Judge(s.History); len(v.Failures)+len(v.Known) == 0 {
				t.Errorf("%s excuses the history outside it: %+v", b.name, v)
			}
		}
	}
	for _, p := range allExceptions {
		if !hasBorder[p.name] {
			t.Errorf("%s has no test", p.name)
		}
	}
}

// swap lets a subscriber get the second message of a publisher first, and returns the first one.
func swap(publisher, subscriber *history.Connection) *history.Message {
	first, second := publish(publisher, 2, 10), publish(publisher, 2, 10.1)
	receive(subscriber, second, 2, 10.2)
	receive(subscriber, first, 2, 10.3)
	return first
}

// replay lets a stream at the bridge's site have a remote value twice, around a broken link.
func replay(s stage) *history.Object {
	s.bridge()
	s.Plan.Setup.Bridge[0].Direction = "in"
	stream := s.create(plan.Object{Kind: plan.Stream})
	m := publish(s.join(plan.Client{Site: 1}), 2, 5)
	m.Retain = true
	stream.Content = []*history.Delivery{copyOf(m, 600), copyOf(m, 600)}
	s.fault(plan.CutLink, 0, 10, 12)
	return stream
}

var repeatBorders = []border{
	{"sent-again", func(s stage, which side) {
		subscriber, m := subscribe(s.join(plain), "a/#", 1), publish(s.join(plain), 1, 10)
		m.Sends = 2
		for range either(which, 2, 3) {
			receive(subscriber, m, 1, 11)
		}
	}},
	{"displaced-before-crash", func(s stage, which side) {
		subscriber, arrived := subscribe(s.join(persistent), "a/#", 1), displace(s, 0, 20)
		for _, m := range arrived {
			receive(subscriber, m, 1, 13)
		}
		s.fault(either(which, plan.Kill, plan.Pause), 0, 13.1, 14)
		receive(reconnect(subscriber, 13.1, 15), arrived[0].Connection.Client.Messages[0], 1, 15)
	}},
	{"sent-before-crash", func(s stage, which side) {
		subscriber, m := subscribe(s.join(persistent), "a/#", 0), publish(s.join(plain), 2, 10)
		m.Sends = 2
		receive(subscriber, m, 0, 10.5)
		s.fault(either(which, plan.Kill, plan.Pause), 0, 11, 12)
		receive(reconnect(subscriber, 11, 13), m, 0, 14)
	}},
	{"published-again-after-failover", func(s stage, which side) {
		s.cluster()
		subscriber, m := subscribe(s.join(plain), "a/#", 2), publish(s.join(plain), 2, 10)
		m.Delay = 2 * time.Second
		receive(subscriber, m, 2, 12)
		s.fault(plan.Kill, 1, either(which, 12.5, 13.5), 14)
		receive(subscriber, m, 2, 16)
	}},
	{"at-least-once", func(s stage, which side) {
		subscriber, m := subscribe(s.join(persistent), "a/#", 1), publish(s.join(plain), 1, 10)
		receive(subscriber, m, 1, 10.1)
		receive(reconnect(subscriber, either(which, 11, 11.5), 12), m, 1, 12)
	}},
	{"at-least-once, for each fault", func(s stage, which side) {
		s.cluster()
		subscriber, m := subscribe(s.join(plain), "a/#", 1), publish(s.join(plain), 1, 10)
		s.fault(plan.Kill, 1, 10, 11)
		for range either(which, 3, 4) {
			receive(subscriber, m, 1, 12)
		}
	}},
	{"at-least-once, until the sync", func(s stage, which side) {
		subscriber, m := subscribe(s.join(persistent), "a/#", 1), publish(s.join(plain), 1, 10)
		receive(subscriber, m, 1, 10.1)
		cut := either(which, 25.0, 29)
		s.fault(plan.PowerCut, 0, cut, cut+1)
		receive(reconnect(subscriber, cut, cut+2), m, 1, cut+2)
	}},
	{"replay-in-doubt", func(s stage, which side) {
		replay(s)
		s.fault(plan.CutLink, 0, either(which, 31.0, 33), 34)
	}},
	{"replay-of-other-value", func(s stage, which side) {
		stream := replay(s)
		own := publish(s.join(plain), 2, either(which, 6.0, 4))
		own.Retain = true
		stream.Content = append(stream.Content, copyOf(own, 600))
	}},
	{"refusal-missed", func(s stage, which side) {
		tenant := plan.Client{Space: plan.NoisyTenant}
		swap(s.join(tenant), subscribe(s.join(tenant), "a/#", 2)).Sends = either(which, 2, 1)
	}},
	{"cluster-1-order", func(s stage, which side) {
		s.cluster()
		swap(s.join(plain), subscribe(s.join(plain), "a/#", 2)).Answered = never
		s.fault(plan.Pause, 0, either(which, 11.5, 12.5), 14)
	}},
	{"cluster-1-order, after a partition", func(s stage, which side) {
		s.cluster()
		publisher := s.join(plain)
		swap(publisher, subscribe(s.join(plain), "a/#", 2)).Answered = never
		publisher.Client.Messages[1].Sends = either(which, 2, 1)
		s.fault(plan.Isolate, 0, 10, 14)
	}},
	{"cluster-2-qos-0", func(s stage, which side) {
		s.cluster()
		s.fault(plan.Kill, 1, 10, 11)
		subscribe(s.join(persistent), "a/#", 0)
		publish(s.join(plain), 0, either(which, 50.0, 52))
	}},
	{"cluster-2-qos-0, for one move", func(s stage, which side) {
		s.cluster()
		s.fault(plan.Kill, 1, 10, 11)
		subscribe(s.join(persistent), "a/#", 0)
		publisher := s.join(plain)
		publish(publisher, 0, 40)
		publish(publisher, 0, either(which, 41.5, 42.5))
	}},
	{"cluster-3-shared", func(s stage, which side) {
		s.cluster()
		m := publish(s.join(plain), 2, 10)
		for range 2 {
			receive(subscribe(s.join(plain), "$share/g/a/#", 2), m, 2, 12)
		}
		s.fault(plan.Kill, 1, either(which, 12.5, 13.5), 14)
	}},
	{"cluster-3-shared, which ends with the cluster", func(s stage, which side) {
		s.cluster()
		m := publish(s.join(plain), 2, 10)
		for range 2 {
			receive(subscribe(s.join(plain), "$share/g/a/#", 2), m, 2, 12)
		}
		s.fault(plan.Dissolve, 0, 8, either(which, 10.5, 9.5))
	}},
}

// evict lets a client give up a CONNECT at node 0, and lose the next one as taken over.
func evict(s stage, first, second float64, node int) {
	conn := s.join(plain)
	conn.Sent, conn.Answered = seconds(first), never
	conn = reconnect(conn, second, second)
	conn.Node, conn.Reason = node, mqtt.SessionTakenOver
	leave(conn, second+1, history.Dropped)
}

var connectBorders = []border{
	{"connects-read-together", func(s stage, which side) {
		s.fault(plan.Kill, 0, 10, 11)
		evict(s, 11, either(which, 11.02, 11.03), 0)
	}},
	{"cluster-1-connects", func(s stage, which side) {
		s.cluster()
		evict(s, 11, either(which, 11.02, 11.03), 1)
	}},
	{"clock-of-lone-node", func(s stage, which side) {
		s.cluster()
		s.fault(plan.WrongClock, 0, 10, 11)
		s.fault(either(which, plan.Kill, plan.SlowNode), 1, 10, 15)
		evict(s, 12, 14, 2)
	}},
	{"clock-of-lone-node, which is behind", func(s stage, which side) {
		s.cluster()
		s.fault(plan.Blackout, 2, 10, 20)
		s.fault(plan.SetClock, 2, 11, 12).Amount = plan.Duration(seconds(either(which, -30.0, 30)))
		conn := connectAt(s.join(plain).Client, 14)
		leave(conn.Client.Connections[0], 10, history.Dropped)
		conn.Node, conn.Reason = 2, mqtt.SessionTakenOver
		leave(conn, 20, history.Dropped)
	}},
	{"clock-behind-at-start", func(s stage, which side) {
		s.fault(plan.Kill, 0, 50, 52)
		s.fault(plan.SetClock, 0, 51, either(which, 56.0, 54)).Amount = plan.Duration(-time.Minute)
		s.fault(plan.SetClock, 0, 55, 57).Amount = plan.Duration(100 * time.Hour)
		away := subscribe(s.join(plan.Client{Persistent: true, Expiry: 3600}), "a/#", 1)
		publish(s.join(plain), 1, 60)
		reconnect(away, 50, 100)
	}},
	{"most-clocks-wrong", func(s stage, which side) {
		s.cluster()
		s.fault(plan.WrongClock, 0, 5, 6)
		s.fault(plan.WrongClock, 1, either(which, 100.0, 102), 103)
		reconnect(s.join(persistent), 50, 100).SessionPresent = false
	}},
	{"cluster-4-clean-start", func(s stage, which side) {
		s.cluster()
		s.fault(plan.Isolate, 0, 10, 15)
		conn := s.join(plan.Client{Version: 4, Persistent: true})
		for _, at := range []float64{11, either(which, 34.0, 36)} {
			conn = reconnect(conn, at, at)
			conn.CleanStart, conn.Persistent, conn.SessionPresent = true, false, false
		}
		reconnect(conn, 60, 60)
	}},
	{"refused-silently", func(s stage, which side) {
		s.create(plan.Object{Kind: plan.Queue, MaxMessages: 1, Filter: either(which, "a/#", "b/#")})
		conn := s.join(plan.Client{Version: 4})
		publish(conn, 1, 10).Answered = never
		leave(conn, 11, history.Dropped)
	}},
	{"stalled-node-removed", func(s stage, which side) {
		s.fault(plan.Pause, 1, 35, either(which, 43.0, 41))
		s.complain(history.Complaint{Rule: history.WrongOperation, Node: 1}, 50)
	}},
	{"copy-replaces-absent-node", func(s stage, which side) {
		s.fault(plan.Kill, 1, 10, either(which, 19.5, 18.5))
		s.fault(plan.ClonedDisk, 1, 20, 30)
		s.complain(history.Complaint{Rule: history.Crash, Node: 1, Text: "join --force"}, 50)
	}},
}

var objectBorders = []border{
	{"file-not-open-yet", func(s stage, which side) {
		s.cluster()
		stream := s.create(plan.Object{Kind: plan.Stream, InFile: true})
		stream.Requested, stream.Created = seconds(9), seconds(10)
		publish(s.join(plain), 1, either(which, 10.5, 11.5))
	}},
	{"attempts-used-up", func(s stage, which side) {
		queue, m := s.create(plan.Object{Kind: plan.Queue}), publish(s.join(plain), 1, 10)
		queue.DeadLetters = []*history.Delivery{copyOf(m, 600)}
		for range either(which, 10, 9) {
			leave(subscribe(s.join(plain), "$queue/o0", 1), 20, history.Closed)
		}
	}},
	{"object-deleted", func(s stage, which side) {
		read := s.create(plan.Object{Kind: plan.Stream})
		other := s.create(plan.Object{Kind: plan.Stream, Filter: "b/#"})
		either(which, read, other).Absences = []history.Period{{From: seconds(10), To: seconds(12)}}
		s.fault(plan.EmptyFlowFile, 0, 10, 12)
		reader, m := subscribe(s.join(plain), "$stream/o0", 2), publish(s.join(plain), 2, 5)
		read.Content = []*history.Delivery{copyOf(m, 600)}
		receive(reader, m, 2, 6)
		receive(reader, m, 2, 15)
	}},
	{"bridged-queue-deleted", func(s stage, which side) {
		s.Plan.Setup.Bridge = []plan.BridgeLine{{Pattern: "$queue/o0"}}
		s.create(plan.Object{Kind: plan.Queue}).Deleted = seconds(either(which, 99.0, 101))
		s.complain(history.Complaint{Rule: history.RedAfterHeal, Subject: "bridge"}, 100)
	}},
	{"suspect-waits", func(s stage, which side) {
		leave(s.join(plain), either(which, 66.0, 64), history.Crashed)
		s.complain(history.Complaint{Rule: history.Unfinished, Subject: "idle worker"}, 100)
	}},
	{"queue-was-full", func(s stage, which side) {
		s.cluster()
		s.create(plan.Object{Kind: plan.Queue, MaxMessages: 1})
		publisher := s.join(plain)
		receive(subscribe(s.join(plain), "$queue/o0", 1), publish(publisher, 1, 10), 1, 10)
		publish(publisher, 1, either(which, 13.5, 14.5)).Code = mqtt.QuotaExceeded
	}},
	{"mode-changes", func(s stage, which side) {
		flow := s.create(plan.Object{Kind: plan.Flow, Mode: plan.Webhook, Toggles: true})
		s.fault(plan.Edit, 0, 10, 10).Object = flow.Name
		m := publish(s.join(plain), 2, either(which, 37.0, 39))
		flow.Content = []*history.Delivery{copyOf(m, 40), copyOf(m, 41)}
		flow.Content[1].Topic = "another key"
	}},
	{"state-too-large", func(s stage, which side) {
		flow := s.create(plan.Object{Kind: plan.Flow, Mode: plan.Webhook, Toggles: true})
		m := publish(s.join(plain), 1, 10)
		m.Payload = strings.Repeat("x", either(which, 4097, 4096))
		flow.DeadLetters = []*history.Delivery{copyOf(m, 600)}
	}},
	{"changes-at-qos-0", func(s stage, which side) {
		flow := s.create(plan.Object{Kind: plan.Flow, Mode: plan.Changes})
		publish(s.join(plain), either[byte](which, 0, 1), 10)
		for _, key := range []string{"first", "second"} {
			flow.Content = append(flow.Content,
				&history.Delivery{Topic: key, Payload: `{"v":0,"topic":"a/1"}`, At: seconds(11)})
		}
	}},
}

// countDrop lets site 0 count one drop, but only inside the exception.
func countDrop(s stage, which side, name string) {
	s.Sites[0].Counters[name] = either(which, 1.0, 0)
}

// overflowBridge lets a subscriber beyond the bridge miss the last ones of some messages.
func overflowBridge(s stage, missed int, apart float64) {
	const queueLength = 5
	s.bridge()
	s.Plan.Setup.MaxQueued, s.Sites[0].Counters[queueFull] = queueLength, 1
	publisher, subscriber := s.join(plain), subscribe(s.join(plan.Client{Site: 1}), "a/#", 2)
	for n := range queueLength + missed {
		at := 10 + float64(n)*apart
		m := publish(publisher, 2, at)
		if n < queueLength {
			receive(subscriber, m, 2, at+1)
		}
	}
}

// displace lets a receiver get three messages but one, while the floor is 2. It returns those that
// arrive.
func displace(s stage, missed int, shortUntil float64) []*history.Message {
	s.Plan.Setup.Floor, s.Sites[0].Counters[queueFull] = 2, 1
	s.Sites[0].Shortages = []history.Period{{To: seconds(shortUntil)}}
	publisher := s.join(plain)
	for _, at := range []float64{10, 11, 12} {
		publish(publisher, 2, at)
	}
	return slices.Delete(slices.Clone(publisher.Client.Messages), missed, missed+1)
}

// displacers build a history in which one kind of queue has displaced a message.
var displacers = map[string]func(s stage, arrived []*history.Message){
	"displaced": func(s stage, arrived []*history.Message) {
		subscriber := reconnect(subscribe(s.join(persistent), "a/#", 2), 5, 30)
		for _, m := range arrived {
			receive(subscriber, m, 2, 30)
		}
	},
	"displaced-in-bridge": func(s stage, arrived []*history.Message) {
		s.bridge()
		subscriber := subscribe(s.join(plan.Client{Site: 1}), "a/#", 2)
		for _, m := range arrived {
			receive(subscriber, m, 2, 13)
		}
	},
	"displaced-in-flow": func(s stage, arrived []*history.Message) {
		flow := s.create(plan.Object{Kind: plan.Flow, Mode: plan.Webhook})
		for _, m := range arrived {
			flow.Content = append(flow.Content, copyOf(m, 13))
		}
	},
}

// roomBorders has for each kind of queue what a displacement needs.
func roomBorders() (all []border) {
	for name, build := range displacers {
		all = append(all,
			border{name + ", while room is short", func(s stage, which side) {
				build(s, displace(s, 0, either(which, 10.5, 9.5)))
			}},
			border{name + ", if it is the oldest", func(s stage, which side) {
				build(s, displace(s, either(which, 0, 1), 20))
			}},
			border{name + ", if it is counted", func(s stage, which side) {
				build(s, displace(s, 0, 20))
				countDrop(s, which, queueFull)
			}},
			border{name + ", above the floor", func(s stage, which side) {
				build(s, displace(s, 0, 20))
				s.Plan.Setup.Floor = either(which, 2, 0)
			}})
	}
	return all
}

var dropBorders = []border{
	{"displaced, in memory", func(s stage, which side) {
		subscriber := subscribe(s.join(plain), "a/#", 2)
		for _, m := range displace(s, 0, 20) {
			receive(subscriber, m, 2, 13)
		}
		s.Plan.Setup.QueueMemory = either(which, 1, 0)
	}},
	{"queue-full, only with a limit", func(s stage, which side) {
		const floor = 1000
		s.Plan.Setup.MaxQueued = either(which, floor, 0)
		subscriber := reconnect(subscribe(s.join(persistent), "a/#", 1), 5, 30)
		publisher := s.join(plain)
		for range floor {
			receive(subscriber, publish(publisher, 1, 10), 1, 30)
		}
		publish(publisher, 1, 11)
		countDrop(s, inside, queueFull)
	}},
	{"bridge-queue-full", func(s stage, which side) {
		overflowBridge(s, either(which, 1, 2), 0.01)
	}},
	{"bridge-queue-full, after a fault long ago", func(s stage, which side) {
		s.fault(plan.CutLink, 0, 1, 2).Sites = nil
		overflowBridge(s, 1, either(which, 1.0, 20))
		s.fault(plan.CutLink, 0, 111, 112).Sites = nil
	}},
	{"stream-drops", func(s stage, which side) {
		admitGap(s.create(plan.Object{Kind: plan.Stream, Space: plan.QuietTenant}), 10, 11)
		s.fault(plan.DiskFull, 0, 9, 12)
		publisher := s.join(plan.Client{Space: plan.QuietTenant})
		for range either(which, 1, 2) {
			publish(publisher, 1, 10)
		}
		countDrop(s, inside, streamDrops)
	}},
	{"stream-drops, with little room", func(s stage, which side) {
		admitGap(s.create(plan.Object{Kind: plan.Stream, Space: plan.QuietTenant}), 10, 11)
		s.Sites[0].Shortages = []history.Period{{To: seconds(either(which, 7.5, 6.5))}}
		publish(s.join(plan.Client{Space: plan.QuietTenant}), 1, 10)
		countDrop(s, inside, streamDrops)
	}},
	{"delayed-refused", func(s stage, which side) {
		s.create(plan.Object{Kind: plan.Queue, MaxMessages: 1})
		subscribe(s.join(plain), "a/#", 1)
		publish(s.join(plain), 1, 10).Delay = time.Second
		countDrop(s, which, delayedDrops)
	}},
	{"expired", func(s stage, which side) {
		reconnect(subscribe(s.join(persistent), "a/#", 1), either(which, 14.0, 16), 30)
		publish(s.join(plain), 1, 10).Expiry = 5 * time.Second
		countDrop(s, inside, expired)
	}},
	{"queue-full", func(s stage, which side) {
		s.Plan.Setup.MaxQueued = either(which, 1, 2)
		subscriber := reconnect(subscribe(s.join(persistent), "a/#", 1), 5, 30)
		publisher := s.join(plain)
		receive(subscriber, publish(publisher, 1, 10), 1, 30)
		publish(publisher, 1, 11)
		countDrop(s, inside, queueFull)
	}},
	{"tenant-queue-full", func(s stage, which side) {
		s.create(plan.Object{Kind: plan.Queue, Space: plan.QuietTenant, MaxMessages: 1})
		publish(s.join(plain), 1, 10).Topic = plan.QuietTenant.Prefix() + "a/1"
		countDrop(s, which, queueDrops)
	}},
	{"unconfirmed-job", func(s stage, which side) {
		s.create(plan.Object{Kind: plan.Queue})
		subscribe(s.join(plain), "$queue/o0", either[byte](which, 0, 1))
		publish(s.join(plain), 1, 10)
		countDrop(s, inside, unconfirmed)
	}},
	{"queue-full-of-retained", func(s stage, which side) {
		s.Plan.Setup.MaxQueued = 1
		publisher, reader := s.join(plain), subscribe(reconnect(s.join(plain), 1, 30), "a/#", 1)
		first, second := publish(publisher, 1, 10), publish(publisher, 1, 11)
		first.Retain, second.Retain, second.Topic = true, true, "a/2"
		receive(reader, first, 1, 30).Retain = true
		countDrop(s, which, queueFull)
	}},
}
