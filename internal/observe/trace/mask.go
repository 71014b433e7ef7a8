package trace

import (
	"slices"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// mask stands for a password and for authentication data.
var mask = []byte("***")

// appendMasked appends a packet without secrets, and with at most keep bytes of its payload
// (WholePayload: all). size is the size that the packet has with the whole payload. It does not
// change p.
//
// The payload is the last part of a PUBLISH, so a PUBLISH with less of it is shorter than its own
// header says. A reader calls complete before it decodes the packet.
func appendMasked(dst []byte, p mqtt.Packet, v mqtt.Version, keep int) (frame []byte, size int) {
	start := len(dst)
	switch p := p.(type) {
	case *mqtt.Publish:
		frame = p.AppendHead(dst, v)
		size = len(frame) - start + len(p.Payload)
		return append(frame, p.Payload[:kept(p.Topic, len(p.Payload), keep)]...), size
	case *mqtt.Connect:
		masked := maskedConnect(p, keep)
		frame = masked.Append(dst, v)
		if p.Will != nil {
			size = len(p.Will.Payload) - len(masked.Will.Payload)
		}
	case *mqtt.Connack:
		masked := *p
		maskAuth(&masked.Properties)
		frame = masked.Append(dst, v)
	case *mqtt.Auth:
		masked := *p
		maskAuth(&masked.Properties)
		frame = masked.Append(dst, v)
	default:
		frame = p.Append(dst, v)
	}
	return frame, size + len(frame) - start
}

// kept returns how many bytes of a payload are recorded.
func kept(topic []byte, size, keep int) int {
	switch {
	case broker.IsControl(topic): // the request may set a password
		return 0
	case keep == WholePayload:
		return size
	}
	return min(size, keep)
}

func maskedConnect(p *mqtt.Connect, keep int) *mqtt.Connect {
	masked := *p
	if p.HasPassword {
		masked.Password = mask
	}
	maskAuth(&masked.Properties)
	if p.Will != nil {
		will := *p.Will
		will.Payload = will.Payload[:kept([]byte(will.Topic), len(will.Payload), keep)]
		masked.Will = &will
	}
	return &masked
}

func maskAuth(p *mqtt.Properties) {
	if p.Has(mqtt.PropAuthData) {
		p.SetAuthData(mask)
	}
}

// complete returns a frame whose header fits its length. It changes a PUBLISH whose payload was cut
// into one with the shorter payload.
func complete(frame []byte) []byte {
	body := bodyOf(frame)
	whole := append(make([]byte, 0, len(frame)), frame[0])
	for n := len(body); ; n >>= 7 {
		if n < 0x80 {
			return append(append(whole, byte(n)), body...)
		}
		whole = append(whole, byte(n)|0x80)
	}
}

// bodyOf returns what follows the fixed header of a frame.
func bodyOf(frame []byte) []byte {
	head := 1
	for head < len(frame)-1 && frame[head]&0x80 != 0 {
		head++
	}
	return frame[min(head+1, len(frame)):]
}

// withoutPayload returns a recorded frame without its payload, and with its user properties and
// correlation data covered. It does not change the frame.
func withoutPayload(frame []byte, v mqtt.Version) []byte {
	decoded := complete(frame) // The properties of the packet refer to this copy.
	p, err := mqtt.Decode(v, decoded)
	if err != nil {
		return nil
	}
	coverData(propertiesOf(p))
	if connect, ok := p.(*mqtt.Connect); ok && connect.Will != nil {
		coverData(&connect.Will.Properties)
	}
	m, isPublish := p.(*mqtt.Publish)
	if !isPublish {
		frame, _ = appendMasked(nil, p, v, 0)
		return frame
	}
	body := bodyOf(decoded)
	header := frame[:len(frame)-len(body)] // It has the size of the whole packet.
	return slices.Concat(header, body[:len(body)-len(m.Payload)])
}

// coverData overwrites the properties that carry an application's data with asterisks. Their
// lengths stay, so that the sizes in a trace remain right. p may be nil.
func coverData(p *mqtt.Properties) {
	if p == nil {
		return
	}
	cover(p.CorrelationData)
	for _, u := range p.User {
		cover(u.Name)
		cover(u.Value)
	}
}

func cover(data []byte) {
	for i := range data {
		data[i] = '*'
	}
}
