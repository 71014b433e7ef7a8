package trace

import (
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
	head := 1
	for head < len(frame)-1 && frame[head]&0x80 != 0 {
		head++
	}
	body := frame[min(head+1, len(frame)):]
	whole := append(make([]byte, 0, len(frame)), frame[0])
	for n := len(body); ; n >>= 7 {
		if n < 0x80 {
			return append(append(whole, byte(n)), body...)
		}
		whole = append(whole, byte(n)|0x80)
	}
}

// withoutPayload removes the payload from a recorded frame.
func withoutPayload(frame []byte, v mqtt.Version) []byte {
	p, err := mqtt.Decode(v, complete(frame))
	if err != nil {
		return nil
	}
	m, isPublish := p.(*mqtt.Publish)
	if !isPublish {
		frame, _ = appendMasked(nil, p, v, 0)
		return frame
	}
	return frame[:len(frame)-len(m.Payload)]
}
