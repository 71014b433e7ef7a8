package broker

import (
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/mqtt"
)

// requestSize is how many filters a SUBSCRIBE or UNSUBSCRIBE to another broker has at most. Some
// services accept no more.
const requestSize = 8

// subscriptions returns the requests for the subscriptions, with packet ids from id downwards.
func (pe *peer) subscriptions(id uint16) (all []mqtt.Packet) {
	pe.granted = make([]mqtt.ReasonCode, len(pe.Subscribe))
	pe.requests = make(map[uint16][]mqtt.ReasonCode)
	pe.answers.Subscribed()
	for part := range slices.Chunk(pe.Unsubscribe, requestSize) {
		all = append(all, &mqtt.Unsubscribe{PacketID: id, Filters: part})
		pe.requests[id] = nil
		id = before(id)
	}
	codes := pe.granted
	for part := range slices.Chunk(pe.Subscribe, requestSize) {
		all = append(all, &mqtt.Subscribe{PacketID: id, Subscriptions: part})
		pe.requests[id], codes = codes[:len(part)], codes[len(part):]
		id = before(id)
	}
	return all
}

// answer records the answer to a request. codes are those of SUBACK.
func (c linkConn) answer(id uint16, codes []mqtt.ReasonCode) error {
	pe := c.peer
	part, ok := pe.requests[id]
	if !ok || len(codes) != len(part) {
		return fmt.Errorf("an answer to no request: %w", mqtt.ProtocolError)
	}
	// Only a SUBACK has codes here, and retained messages follow it.
	if copy(part, codes) > 0 {
		pe.answers.Expect(pe.sessionPresent)
	}
	delete(pe.requests, id)
	c.answered()
	return nil
}

// answered calls Ready or Resubscribed if all SUBSCRIBEs are answered. Some brokers never answer
// UNSUBSCRIBE.
func (c linkConn) answered() {
	pe := c.peer
	for _, codes := range pe.requests {
		if codes != nil {
			return
		}
	}
	report := pe.Resubscribed
	if !pe.subscribed.Swap(true) {
		report = pe.Ready
	} else if !pe.resubscribing.isUnderWay {
		return
	}
	if report != nil {
		report(pe.granted)
	}
	c.planResubscription()
}

// resubscribing is the state of a peer that has refused some subscriptions for now.
type resubscribing struct {
	// due is when they are requested again, or zero. The lock of the connection guards it.
	due time.Time

	// Only the goroutine that reads uses these.
	attempts   int
	isUnderWay bool
}

func (r *resubscribing) isDue(now time.Time) bool { return !r.due.IsZero() && !now.Before(r.due) }

// mayBeGrantedLater reports whether a refusal may be for lack of room. Before MQTT 5.0, all
// refusals have the code of UnspecifiedError.
func mayBeGrantedLater(code mqtt.ReasonCode) bool {
	return code == mqtt.QuotaExceeded || code == mqtt.UnspecifiedError ||
		code == mqtt.ImplementationSpecificError || code == mqtt.PacketIdentifierInUse
}

func (c linkConn) planResubscription() {
	pe, r := c.peer, &c.peer.resubscribing
	r.isUnderWay = false
	if pe.Resubscribed == nil || !slices.ContainsFunc(pe.granted, mayBeGrantedLater) {
		return
	}
	c.Lock()
	defer c.Unlock()
	r.due = time.Now().Add(backoff.Delay(time.Second, time.Minute, r.attempts))
}

// resubscribe requests each subscription again that was refused for now, if that is due. The others
// are left alone, because the other broker would send their retained messages again.
func (c linkConn) resubscribe() {
	pe, r := c.peer, &c.peer.resubscribing
	c.Lock()
	isDue, id := r.isDue(time.Now()), pe.idBeforeFlights()
	if isDue {
		r.due = time.Time{}
	}
	c.Unlock()
	if !isDue {
		return
	}
	r.attempts++
	r.isUnderWay = true
	pe.answers.Subscribed()
	for i, code := range pe.granted {
		if mayBeGrantedLater(code) {
			pe.requests[id] = pe.granted[i : i+1]
			c.request(&mqtt.Subscribe{PacketID: id, Subscriptions: pe.Subscribe[i : i+1]})
			id = before(id)
		}
	}
}

// idBeforeFlights returns a packet id below those of the messages in flight, which ascend. The
// caller has the lock of the connection.
func (pe *peer) idBeforeFlights() uint16 {
	flights := pe.flights.All()
	if len(flights) == 0 {
		return 65535
	}
	return before(flights[0].PacketID)
}
