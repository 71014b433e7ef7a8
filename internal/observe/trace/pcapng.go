package trace

import (
	"encoding/binary"
	"fmt"
	"io"
	"net/netip"

	"github.com/uniomq/unio/mqtt"
)

// pcapng writes records as a file for Wireshark and tshark: draft-ietf-opsawg-pcapng. The file has
// the packets of MQTT, without those of TCP or TLS below them. Wireshark calls them exported PDUs.
// Before each packet are tags that name the dissector and the addresses.
type pcapng struct {
	w   io.Writer
	buf []byte
}

// Numbers of pcapng, and tags of exported PDUs (wsutil/exported_pdu_tlvs.h in Wireshark).
const (
	blockSection   = 0x0A0D0D0A
	blockInterface = 1
	blockPacket    = 6
	byteOrder      = 0x1A2B3C4D
	linkUpperPDU   = 252
	optionComment  = 1
	optionApp      = 4 // in blockSection
	optionUnit     = 9 // in blockInterface: the unit of time, as a negative power of 10
	optionFlags    = 2 // in blockPacket
	flagIn         = 1
	flagOut        = 2

	tagDissector = 12
	tagIPv4      = 20 // of the source; 1 more is the destination
	tagIPv6      = 22 // of the source; 1 more is the destination
	tagPortType  = 24
	tagPort      = 25 // of the source; 1 more is the destination
	portTypeTCP  = 2

	syslogPriority = "<29>" // daemon, notice
)

func newPcapng(w io.Writer) (*pcapng, error) {
	p := &pcapng{w: w}
	err := p.block(blockSection, func(b []byte) []byte {
		b = binary.LittleEndian.AppendUint32(b, byteOrder)
		b = append(b, 1, 0, 0, 0)                                       // version 1.0
		b = append(b, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF)   // length unknown
		return append(option(b, optionApp, []byte("Unio")), 0, 0, 0, 0) // end of options
	})
	if err != nil {
		return nil, err
	}
	return p, p.block(blockInterface, func(b []byte) []byte {
		b = append(b, linkUpperPDU, 0, 0, 0)
		b = append(b, 0, 0, 0, 0) // packets have no maximum size
		return append(option(b, optionUnit, []byte{9}), 0, 0, 0, 0)
	})
}

// block writes one block. body appends its content.
func (p *pcapng) block(kind uint32, body func([]byte) []byte) error {
	b := binary.LittleEndian.AppendUint32(p.buf[:0], kind)
	b = body(append(b, 0, 0, 0, 0))
	size := uint32(len(b) + 4)
	binary.LittleEndian.PutUint32(b[4:], size)
	p.buf = binary.LittleEndian.AppendUint32(b, size)
	_, err := p.w.Write(p.buf)
	return err
}

// mostOption is the number of bytes that are written of an option. Client ids may be long.
const mostOption = 1000

func option(b []byte, code uint16, value []byte) []byte {
	value = value[:min(len(value), mostOption)]
	b = binary.LittleEndian.AppendUint16(b, code)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(value)))
	return pad(append(b, value...))
}

// pad adds zeros up to a multiple of four. All blocks begin at such a place.
func pad(b []byte) []byte {
	for len(b)%4 != 0 {
		b = append(b, 0)
	}
	return b
}

// write writes a record.
func (p *pcapng) write(r *Record) error {
	dissector, data, size := "mqtt", r.frame, len(r.frame)
	if r.Event != EventPacket {
		// there is no packet; Wireshark shows a line of syslog in its list
		data = []byte(syslogPriority + r.line())
		dissector, size = "syslog", len(data)
	} else if r.Packet.Type() == mqtt.PUBLISH {
		size = r.Size
	}
	return p.block(blockPacket, func(b []byte) []byte {
		at := uint64(r.Time.UnixNano())
		b = append(b, 0, 0, 0, 0) // the only interface
		b = binary.LittleEndian.AppendUint32(b, uint32(at>>32))
		b = binary.LittleEndian.AppendUint32(b, uint32(at))
		lengths := len(b)
		b = append(b, 0, 0, 0, 0, 0, 0, 0, 0)
		start := len(b)
		b = append(r.appendTags(b, dissector), data...)
		binary.LittleEndian.PutUint32(b[lengths:], uint32(len(b)-start))
		binary.LittleEndian.PutUint32(b[lengths+4:], uint32(len(b)-start+size-len(data)))
		b = option(pad(b), optionComment, []byte(r.comment()))
		flags := byte(flagIn)
		if r.Sent {
			flags = flagOut
		}
		return append(option(b, optionFlags, []byte{flags, 0, 0, 0}), 0, 0, 0, 0)
	})
}

// comment says what the packet itself does not.
func (r *Record) comment() string {
	p := r.Party
	s := fmt.Sprintf("client %s, listener %s", p.name(), p.Listener)
	if p.User != "" {
		s += ", user " + p.User
	}
	if r.Known {
		s += "; made from the session, because the connection is older than the trace"
	}
	if n := r.Size - len(r.frame); r.Event == EventPacket && n > 0 {
		s += fmt.Sprintf("; %d bytes of the payload were not recorded", n)
	}
	return s
}

// appendTags appends the tags before a packet. A Unix socket has no addresses. Its client then has
// the address 0.0.0.0 and a port of its own, because Wireshark needs different addresses to
// distinguish connections.
func (r *Record) appendTags(b []byte, dissector string) []byte {
	start := len(b)
	tag := func(id uint16, value []byte) {
		b = binary.BigEndian.AppendUint16(b, id)
		b = binary.BigEndian.AppendUint16(b, uint16((len(value)+3)&^3))
		b = append(b, value...)
		for (len(b)-start)%4 != 0 {
			b = append(b, 0)
		}
	}
	tag(tagDissector, []byte(dissector))
	from, to := r.Party.Remote, r.Party.Local
	if !from.IsValid() || !to.IsValid() || from.Addr().Is4() != to.Addr().Is4() {
		from = netip.AddrPortFrom(netip.IPv4Unspecified(), uint16(r.Party.stream+1))
		to = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	}
	if r.Sent {
		from, to = to, from
	}
	for i, a := range []netip.AddrPort{from, to} {
		id := uint16(tagIPv4)
		if a.Addr().Is6() {
			id = tagIPv6
		}
		tag(id+uint16(i), a.Addr().AsSlice())
	}
	tag(tagPortType, []byte{0, 0, 0, portTypeTCP})
	for i, a := range []netip.AddrPort{from, to} {
		tag(tagPort+uint16(i), []byte{0, 0, byte(a.Port() >> 8), byte(a.Port())})
	}
	return append(b, 0, 0, 0, 0)
}
