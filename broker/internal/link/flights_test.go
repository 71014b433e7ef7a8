package link

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

var start = time.Unix(1_800_000_000, 0)

// flightsOf returns Flights with messages at QoS 1 whose packet ids count from 1.
func flightsOf(n uint16) *Flights {
	fs := new(Flights)
	for id := range n {
		fs.Add(store.Delivery{PacketID: id + 1, QoS: 1, Message: &store.Message{Topic: "t"}}, start)
	}
	return fs
}

func puback(id uint16, reason mqtt.ReasonCode) *mqtt.Ack {
	return &mqtt.Ack{Kind: mqtt.PUBACK, PacketID: id, Reason: reason}
}

func TestARefusedMessageIsRepeatedWhenTheOthersAreAnswered(t *testing.T) {
	fs := flightsOf(2)
	if fs.HoldsBack(start) || !fs.Keeps(puback(1, mqtt.ServerBusy), start) {
		t.Fatal("a refusal for now does not keep the message")
	}
	if f, _ := fs.NextRetry(); f != nil || !fs.HoldsBack(start) {
		t.Error("a message may leave while the second one has no answer")
	}
	fs.Keeps(puback(2, mqtt.Success), start)
	f, at := fs.NextRetry()
	if f == nil || f.PacketID != 1 || !f.WasRefused() || !at.After(start) {
		t.Fatalf("the next retry is %v at %v", f, at)
	}
	if err := fs.Obstacle(start.Add(lateTime)); !errors.Is(err, mqtt.ServerBusy) {
		t.Errorf("the obstacle is %v", err)
	}
	fs.Retried()
	if !fs.HoldsBack(start) || fs.HoldsBack(start.Add(carefulTime)) {
		t.Error("messages do not leave one at a time for carefulTime")
	}
}

func TestRetriesDoubleInEachRoundTripIfTheOtherBrokerKeepsTheOrder(t *testing.T) {
	fs := flightsOf(15)
	fs.KeepsOrder = true
	for id := range uint16(15) {
		fs.Keeps(puback(id+1, mqtt.QuotaExceeded), start)
	}
	for _, want := range [][]uint16{{1}, {2, 3}, {4, 5, 6, 7}, {8, 9, 10, 11, 12, 13, 14, 15}} {
		var sent []uint16
		for f, _ := fs.NextRetry(); f != nil; f, _ = fs.NextRetry() {
			sent = append(sent, f.PacketID)
			fs.Retried()
		}
		if !slices.Equal(sent, want) || fs.HoldsBack(start) != fs.HasDue() {
			t.Fatalf("it sends %v again; want %v, and then new messages", sent, want)
		}
		for _, id := range sent {
			fs.Keeps(puback(id, mqtt.Success), start)
		}
	}
}

func TestWhichRefusalsAreFinal(t *testing.T) {
	oversize := puback(1, mqtt.QuotaExceeded)
	oversize.Properties.ReasonString = []byte(OversizeReason)
	unretained := puback(1, mqtt.QuotaExceeded)
	unretained.Properties.ReasonString = []byte(UnretainedReason + "at most 5")
	for name, c := range map[string]struct {
		ack     *mqtt.Ack
		after   time.Duration
		isFinal bool
	}{
		"not authorized":    {puback(1, mqtt.NotAuthorized), 0, true},
		"quota":             {puback(1, mqtt.QuotaExceeded), time.Hour, false},
		"not retained":      {unretained, 0, true},
		"too large":         {oversize, 0, true},
		"unclear, at first": {puback(1, mqtt.UnspecifiedError), time.Second, false},
		"unclear, for long": {puback(1, mqtt.UnspecifiedError), unclearRefusalTime, true},
	} {
		fs := flightsOf(1)
		isKept := fs.Keeps(c.ack, start.Add(c.after))
		if isKept == c.isFinal || isKept != (len(fs.All()) == 1) {
			t.Errorf("%s: kept is %v, with %d in flight", name, isKept, len(fs.All()))
		}
	}
}

func TestAnAnswerIsMissingAfterLaterPingsAreAnswered(t *testing.T) {
	for version, pongs := range map[mqtt.Version]int{
		mqtt.V311: repeatAfter, mqtt.V5: reconnectAfter,
	} {
		fs := flightsOf(1)
		var err error
		for range pongs {
			if fs.HasDue() || !fs.AwaitsLateAnswer(start.Add(lateTime)) {
				t.Fatalf("%v: the answer counts as missing too early", version)
			}
			fs.Pinged()
			fs.Ponged()
			fs.Ponged() // It answers nothing.
			err = fs.FindMissing(version, start)
		}
		if !fs.HasDue() || (err != nil) != (version == mqtt.V5) {
			t.Errorf("%v: due is %v, and the error %v", version, fs.HasDue(), err)
		}
	}
}

func TestNoSecondHasMoreMessagesThanThePace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pace, sent := Pace{PerSecond: 100}, 0
		for end := time.Now().Add(999 * time.Millisecond); ; sent++ {
			<-time.After(pace.Wait())
			if !time.Now().Before(end) {
				break
			}
			pace.Count()
		}
		if sent < 96 || sent > 100 {
			t.Errorf("%d messages have left", sent)
		}
	})
}
