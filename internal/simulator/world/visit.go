package world

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// visit is a socket of a login, whose goroutine owns it. The packet id of a request is its position
// in Uses, from 1 on.
type visit struct {
	*history.Visit
	world   *world
	socket  net.Conn
	packets chan mqtt.Packet // It is closed when the socket is.
}

// dialVisit returns nil if the node cannot be reached.
func dialVisit(l *login, n *node) *visit {
	address := fmt.Sprintf("%s:%d", n.host.Addr(), portOf(plan.Host))
	dialer := &net.Dialer{Timeout: dialTimeout}
	socket, err := l.stack.Dial(context.Background(), dialer, "tcp", address)
	if err != nil {
		return nil
	}
	v := &visit{
		Visit: &history.Visit{
			Login: l.Login, Node: n.index, Sent: l.world.now(), Answered: history.Never,
			Ended: history.Never,
		},
		world: l.world, socket: socket, packets: make(chan mqtt.Packet),
	}
	go v.read()
	return v
}

// read runs in a goroutine of its own, until the socket is closed.
func (v *visit) read() {
	defer close(v.packets)
	buffer := make([]byte, 2048)
	var input []byte
	for {
		frame, rest, err := mqtt.Split(input, mqtt.MaxPacketSize)
		if frame == nil && err == nil {
			n, err := v.socket.Read(buffer)
			if err != nil {
				return
			}
			input = append(input, buffer[:n]...)
			continue
		}
		var p mqtt.Packet
		if err == nil {
			p, err = mqtt.Decode(mqtt.V5, frame)
		}
		if err != nil {
			v.world.complain(history.Complaint{
				Rule: history.BadPacket, Subject: "malformed packet", Node: v.Node,
				Text: fmt.Sprintf("%s: %v", v.ID, err),
			})
			return
		}
		input = rest
		v.packets <- p
	}
}

func (v *visit) send(p mqtt.Packet) {
	_, _ = v.socket.Write(p.Append(nil, mqtt.V5)) // The reader gets the error, too.
}

// begin notes a request, and returns its packet id.
func (v *visit) begin(u history.Use) uint16 {
	u.Sent, u.Answered = v.world.now(), history.Never
	v.Uses = append(v.Uses, &u)
	return uint16(len(v.Uses))
}

func (v *visit) subscribe(filter string) {
	v.send(&mqtt.Subscribe{
		PacketID:      v.begin(history.Use{Right: plan.MayRead, Topic: filter}),
		Subscriptions: []mqtt.Subscription{{Filter: filter, Options: mqtt.SubscribeOptions(v.QoS)}},
	})
}

func (v *visit) publish(name, id string, isLarge bool) {
	payload := fmt.Sprintf(`{%s%s"}`, idKey, id)
	if isLarge {
		payload += strings.Repeat(" ", plan.SizeLimitBytes)
	}
	use := history.Use{Right: plan.MayWrite, Topic: name, ID: id, IsLarge: isLarge}
	v.send(&mqtt.Publish{
		PacketID: v.begin(use), QoS: 1, Topic: []byte(name), Payload: []byte(payload),
	})
}

// awaitAnswers handles packets until each request has its answer. It reports whether the visit can
// go on.
func (v *visit) awaitAnswers() bool {
	isOpen := func(u *history.Use) bool { return u.Answered == history.Never }
	patience := time.After(clientPatience)
	for v.Ending == history.StillOpen &&
		(v.Answered == history.Never || slices.ContainsFunc(v.Uses, isOpen)) {
		select {
		case p := <-v.packets:
			v.handle(p)
		case <-patience:
			v.end(history.GaveUp)
		}
	}
	return v.Ending == history.StillOpen
}

// listen handles packets for a time. It returns false as soon as the visit has ended, or stop is
// closed.
func (v *visit) listen(length time.Duration, stop <-chan struct{}) bool {
	over := time.After(length)
	for v.Ending == history.StillOpen {
		select {
		case p := <-v.packets:
			v.handle(p)
		case <-over:
			return true
		case <-stop:
			return false
		}
	}
	return false
}

// handle gets nil when the broker has closed the socket.
func (v *visit) handle(packet mqtt.Packet) {
	now := v.world.now()
	switch p := packet.(type) {
	case nil:
		v.end(history.Dropped)
		return
	case *mqtt.Connack:
		v.Answered, v.Code, v.SessionPresent = now, p.Reason, p.SessionPresent
	case *mqtt.Suback:
		v.noteAnswer(p.PacketID, p.Reasons[0])
	case *mqtt.Ack:
		v.noteAnswer(p.PacketID, p.Reason)
	case *mqtt.Publish:
		v.Deliveries = append(v.Deliveries, newDelivery(string(p.Topic), p.Payload, now))
		if p.QoS > 0 {
			v.send(&mqtt.Ack{Kind: mqtt.PUBACK, PacketID: p.PacketID})
		}
	case *mqtt.Disconnect:
		v.Reason = p.Reason
		v.end(history.Dropped)
	}
	v.LastHeard = now
}

func (v *visit) noteAnswer(packetID uint16, code mqtt.ReasonCode) {
	if packetID == 0 || int(packetID) > len(v.Uses) {
		v.world.complain(history.Complaint{
			Rule: history.BadPacket, Subject: "unknown packet id", Node: v.Node,
			Text: fmt.Sprintf("%s gets an answer to the packet %d", v.ID, packetID),
		})
		return
	}
	u := v.Uses[packetID-1]
	u.Answered, u.Code = v.world.now(), code
}

func (v *visit) end(how history.Ending) { v.Ended, v.Ending = v.world.now(), how }

// close returns when the goroutine that reads has ended.
func (v *visit) close() {
	if v.Ending == history.StillOpen {
		v.send(new(mqtt.Disconnect))
		v.end(history.Disconnected)
	}
	_ = v.socket.Close()
	for isOpen := true; isOpen; {
		_, isOpen = <-v.packets
	}
}
