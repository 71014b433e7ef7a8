package amqp

import (
	"encoding/binary"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// The layout of frames: a type, a channel, the size of the payload, the payload, and an end mark.
const (
	frameHeaderSize = 7

	methodFrame    = 1
	headerFrame    = 2
	bodyFrame      = 3
	heartbeatFrame = 8
)

const (
	// maxControlPayload is the limit for a frame without the body of a message, in bytes.
	maxControlPayload = 8 << 10
	frameCost         = 32 // what the library needs for a frame besides its bytes
	tableCost         = 16 // what it needs for each byte of a table
	tagCost           = 32 // what it needs for a confirmation that is out of order
)

// method is the id of a class and the id of a method in it.
type method struct{ class, id uint16 }

const connectionClass = 10

var basicAck, basicNack = method{60, 80}, method{60, 120}

// layouts has the arguments of the methods that a publisher receives. A digit is a number of
// bytes, s is a short string, and l is a long string or a table.
var layouts = map[method]string{
	{10, 10}:  "2lll", // connection.start
	{10, 20}:  "l",    // connection.secure
	{10, 30}:  "8",    // connection.tune
	{10, 41}:  "s",    // connection.open-ok
	{10, 50}:  "2s4",  // connection.close
	{10, 51}:  "",     // connection.close-ok
	{10, 60}:  "s",    // connection.blocked
	{10, 61}:  "",     // connection.unblocked
	{20, 11}:  "l",    // channel.open-ok
	{20, 20}:  "1",    // channel.flow
	{20, 40}:  "2s4",  // channel.close
	{20, 41}:  "",     // channel.close-ok
	{60, 50}:  "2sss", // basic.return
	basicAck:  "81",
	basicNack: "81",
	{85, 11}:  "", // confirm.select-ok
}

// skip returns what follows the arguments of a layout. ok is false if they are incomplete.
func skip(data []byte, layout string) (rest []byte, ok bool) {
	for _, kind := range []byte(layout) {
		var size int64
		switch {
		case kind <= '9':
			size = int64(kind - '0')
		case kind == 's' && len(data) >= 1:
			size = 1 + int64(data[0])
		case kind == 'l' && len(data) >= 4:
			size = 4 + int64(binary.BigEndian.Uint32(data))
		default:
			return nil, false
		}
		if size > int64(len(data)) {
			return nil, false
		}
		data = data[size:]
	}
	return data, true
}

// maxTag is how many messages a channel publishes at most. The library counts up to the tag of a
// confirmation, and keeps those that it does not expect, so tags need a limit.
func (c *connector) maxTag() uint64 { return uint64(c.limits.Response / tagCost) }

// frame is a readlimit.Framing.
func (c *connector) frame(r *readlimit.Reader) (int, error) {
	header, err := r.Peek(frameHeaderSize)
	if err != nil {
		return 0, err
	}
	kind, channel := header[0], binary.BigEndian.Uint16(header[1:])
	size := int64(binary.BigEndian.Uint32(header[3:]))
	length := frameHeaderSize + int(size) + 1
	switch {
	case kind == heartbeatFrame && channel != 0: // the library would panic
		return 0, readlimit.ErrMalformed
	case (kind == headerFrame || kind == bodyFrame) && channel == 0:
		return 0, readlimit.ErrMalformed // the library would start a goroutine for each
	case kind == bodyFrame:
		return length, r.Spend(size + frameCost)
	case size > maxControlPayload:
		return 0, readlimit.TooLarge(maxControlPayload)
	}
	whole, err := r.Peek(length)
	if err != nil {
		return 0, err
	}
	payload := whole[frameHeaderSize : length-1]
	switch kind {
	case methodFrame:
		err = c.checkMethod(channel, payload)
	case headerFrame:
		err = chargeContent(r, payload)
	}
	if err != nil {
		return 0, err
	}
	return length, r.Spend(size + frameCost)
}

// checkMethod requires that the arguments fill the frame. The library reads them without regard to
// its size, and would take what is left for the next frame.
func (c *connector) checkMethod(channel uint16, payload []byte) error {
	if len(payload) < 4 {
		return readlimit.ErrMalformed
	}
	m := method{binary.BigEndian.Uint16(payload), binary.BigEndian.Uint16(payload[2:])}
	layout, known := layouts[m]
	known = known && (m.class == connectionClass) == (channel == 0)
	arguments := payload[4:]
	if rest, ok := skip(arguments, layout); !known || !ok || len(rest) > 0 {
		return readlimit.ErrMalformed
	}
	if (m == basicAck || m == basicNack) && binary.BigEndian.Uint64(arguments) > c.maxTag() {
		return readlimit.ErrMalformed
	}
	return nil
}

// chargeContent charges for the body that a returned message announces, and for its headers.
func chargeContent(r *readlimit.Reader, payload []byte) error {
	const bodySizeAt, flagsAt, propertiesAt = 4, 12, 14
	const hasType, hasEncoding, hasHeaders = 0x80, 0x40, 0x20
	if len(payload) < propertiesAt {
		return readlimit.ErrMalformed
	}
	if err := r.Spend(int64(binary.BigEndian.Uint64(payload[bodySizeAt:]))); err != nil {
		return err
	}
	flags, properties := payload[flagsAt], payload[propertiesAt:]
	if flags&hasHeaders == 0 {
		return nil
	}
	for _, flag := range []byte{hasType, hasEncoding} {
		if flags&flag != 0 {
			properties, _ = skip(properties, "s") // if that fails, so does the table
		}
	}
	rest, ok := skip(properties, "l")
	if !ok {
		return readlimit.ErrMalformed
	}
	return r.Spend(int64(len(properties)-len(rest)) * tableCost)
}
