package websocket

import (
	"encoding/binary"
	"fmt"
	"io"
	"unicode/utf8"
)

// Opcodes (RFC 6455, 5.2). From 8 on they are those of control frames.
const (
	opContinuation = 0
	opText         = 1
	opBinary       = 2
	opClose        = 8
	opPing         = 9
	opPong         = 10
)

// Bits in the first two bytes of a header.
const (
	finBit  = 0x80
	rsvBits = 0x70
	maskBit = 0x80
)

// maxControl is the longest payload of a control frame, in bytes (RFC 6455, 5.5).
const maxControl = 125

// maxAnswers limits the answers to control frames that wait to be sent, in bytes. If there are
// more, the oldest pongs are dropped: only the last ping needs an answer (RFC 6455, 5.5.3).
const maxAnswers = 1024

// Close codes (RFC 6455, 7.4.1).
const (
	closeNormal      = 1000
	closeProtocol    = 1002
	closeUnsupported = 1003
	closeNoCode      = 1005 // stands for a close frame without a code; never sent
	closeNotUTF8     = 1007
	closeTooBig      = 1009
)

// Error says how a client has broken RFC 6455 or exceeded a limit. Read returns it after the close
// frame with its code was queued.
type Error struct {
	Code uint16 // the close code
	Text string // what was wrong, or what was expected
}

func (e *Error) Error() string {
	return fmt.Sprintf("websocket: %s (close code %d)", e.Text, e.Code)
}

// decoder turns the bytes that a client sends into the payload of its binary frames. It does no
// I/O.
type decoder struct {
	max        int64    // the longest payload of a data frame
	left       int64    // bytes of the frame's payload that have not arrived yet
	key        uint32   // the masking key, rotated so that its lowest byte is for the next byte
	head       [14]byte // the part of a header that has arrived
	have       uint8    // number of bytes in head
	op         uint8    // the opcode of the current frame
	body       bool     // the header is complete, and the payload follows
	fragmented bool     // the current message has more frames
	closing    bool     // answer ends with a close frame
	control    []byte   // the part of a control frame's payload that has arrived; nil for none
	answer     []byte   // control frames to send
	err        error    // why decoding has ended: io.EOF after a close frame, or an *Error
}

// decode decodes all of p in place, and returns n. Afterwards the first n bytes of p are the
// payload of binary frames. After decoding has ended, which d.err says, decode ignores p.
func (d *decoder) decode(p []byte) (n int) {
	for i := 0; d.err == nil; {
		if !d.body {
			if i == len(p) {
				break
			}
			i += d.header(p[i:])
			continue // the payload may be empty
		}
		k := int(min(int64(len(p)-i), d.left))
		switch {
		case d.op >= opClose:
			m := len(d.control)
			d.control = append(d.control, p[i:i+k]...)
			d.key = unmask(d.control[m:], d.control[m:], d.key)
		default:
			d.key = unmask(p[n:n+k], p[i:i+k], d.key)
			n += k
		}
		i += k
		d.left -= int64(k)
		if d.left > 0 {
			break
		}
		d.body = false
		if d.op >= opClose {
			d.handleControl()
		}
	}
	return n
}

// header reads bytes of a header from p and returns their number. It checks the first two bytes as
// soon as they have arrived.
func (d *decoder) header(p []byte) (n int) {
	if d.have < 2 {
		n = copy(d.head[d.have:2], p)
		d.have += uint8(n)
		if d.have < 2 || !d.checkStart(d.head[0], d.head[1]) {
			return n
		}
	}
	need := 2 + extended(d.head[1]) + 4
	k := copy(d.head[d.have:need], p[n:])
	d.have += uint8(k)
	if int(d.have) == need {
		d.begin()
	}
	return n + k
}

// extended returns the number of bytes of an extended payload length. The second byte of the header
// says it.
func extended(second byte) int {
	switch second &^ maskBit {
	case 126:
		return 2
	case 127:
		return 8
	}
	return 0
}

// checkStart checks the first two bytes of a header, and reports whether the frame is allowed at
// this point.
func (d *decoder) checkStart(first, second byte) bool {
	op, fin := first&0x0F, first&finBit != 0
	switch {
	case first&rsvBits != 0:
		// RFC 6455, 5.2
		return d.fail(closeProtocol, "a reserved bit is set, and no extension was negotiated")
	case op > opBinary && op < opClose, op > opPong:
		return d.fail(closeProtocol, fmt.Sprintf("opcode %d is reserved", op))
	case second&maskBit == 0:
		return d.fail(closeProtocol, "a client's frame must be masked") // RFC 6455, 5.1
	case op == opText:
		// [MQTT-6.0.0-1]
		return d.fail(closeUnsupported, "a text frame came, only binary frames carry MQTT")
	case op >= opClose && !fin:
		return d.fail(closeProtocol, "a control frame must not be fragmented") // RFC 6455, 5.5
	case op >= opClose && second&^maskBit > maxControl:
		return d.fail(closeProtocol, "a control frame must not exceed 125 bytes") // RFC 6455, 5.5
	case op == opContinuation && !d.fragmented:
		// RFC 6455, 5.4
		return d.fail(closeProtocol, "a continuation frame came, and no message had begun")
	case op == opBinary && d.fragmented:
		return d.fail(closeProtocol, "a new message began within another") // RFC 6455, 5.4
	}
	return true
}

// begin reads the complete header in head, and starts with the payload of the frame.
func (d *decoder) begin() {
	d.op = d.head[0] & 0x0F
	if d.op < opClose {
		d.fragmented = d.head[0]&finBit == 0
	}
	length, least := uint64(d.head[1]&^maskBit), uint64(0)
	switch length {
	case 126:
		length, least = uint64(binary.BigEndian.Uint16(d.head[2:])), 126
	case 127:
		length, least = binary.BigEndian.Uint64(d.head[2:]), 1<<16
	}
	d.key = binary.LittleEndian.Uint32(d.head[d.have-4:])
	d.have = 0
	switch {
	case length < least:
		// RFC 6455, 5.2
		d.fail(closeProtocol,
			fmt.Sprintf("the length %d is not encoded as short as possible", length))
	case length > 1<<63-1:
		d.fail(closeProtocol, "the highest bit of a length must be 0") // RFC 6455, 5.2
	case int64(length) > d.max && d.op < opClose:
		d.fail(closeTooBig,
			fmt.Sprintf("a frame of %d bytes exceeds the limit of %d", length, d.max))
	default:
		d.left, d.body = int64(length), true
	}
}

// handleControl handles a control frame whose payload in control is complete.
func (d *decoder) handleControl() {
	p := d.control
	d.control = nil
	switch d.op {
	case opPing: // RFC 6455, 5.5.2
		if len(d.answer)+2+len(p) > maxAnswers {
			d.answer = d.answer[:0]
		}
		d.answer = append(d.answer, finBit|opPong, byte(len(p)))
		d.answer = append(d.answer, p...)
	case opClose:
		d.handleClose(p)
	}
}

// handleClose answers a close frame (RFC 6455, 5.5.1). Its payload is empty, or a code and a
// reason.
func (d *decoder) handleClose(p []byte) {
	code := uint16(closeNoCode)
	if len(p) >= 2 {
		code = binary.BigEndian.Uint16(p)
	}
	switch {
	case len(p) == 1:
		d.fail(closeProtocol, "a close frame of one byte")
	case len(p) >= 2 && !validCode(code):
		d.fail(closeProtocol, fmt.Sprintf("the close code %d must not be sent", code))
	case len(p) > 2 && !utf8.Valid(p[2:]):
		d.fail(closeNotUTF8, "the reason in a close frame is not UTF-8")
	default:
		d.end(code, io.EOF)
	}
}

// validCode reports whether a client may send a close code (RFC 6455, 7.4). The codes up to 1014
// are registered with IANA.
func validCode(code uint16) bool {
	switch code {
	case 1004, closeNoCode, 1006:
		return false
	}
	return code >= 1000 && code <= 1014 || code >= 3000 && code <= 4999
}

// fail ends decoding with an error and a close frame. It always returns false.
func (d *decoder) fail(code uint16, text string) bool {
	d.end(code, &Error{code, text})
	return false
}

func (d *decoder) end(code uint16, err error) {
	d.answer = appendClose(d.answer, code)
	d.closing, d.err = true, err
	d.body, d.left, d.control = false, 0, nil
}

// appendClose appends a close frame with a code.
func appendClose(dst []byte, code uint16) []byte {
	if code == closeNoCode {
		return append(dst, finBit|opClose, 0)
	}
	return binary.BigEndian.AppendUint16(append(dst, finBit|opClose, 2), code)
}

// appendHeader appends the header of a binary frame that is a whole message. Frames of a server are
// not masked.
func appendHeader(dst []byte, length int) []byte {
	dst = append(dst, finBit|opBinary)
	switch {
	case length < 126:
		return append(dst, byte(length))
	case length < 1<<16:
		return binary.BigEndian.AppendUint16(append(dst, 126), uint16(length))
	}
	return binary.BigEndian.AppendUint64(append(dst, 127), uint64(length))
}
