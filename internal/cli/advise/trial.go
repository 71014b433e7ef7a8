package advise

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/uniomq/unio/mqtt"
)

const (
	maxPacket = 256 << 10        // bytes; AWS allows a payload of half as much
	helloTime = 10 * time.Second // for the ClientHello; a silent connection is not the device's
	lingering = time.Second      // for the device to read the last packets and close
)

var (
	errLost    = errors.New("the connection has ended")
	errRefused = errors.New("the device hung up")
)

// trial is one run of a test.
type trial struct {
	*advisor
	ctx      context.Context
	deadline time.Time
	want     string // what the test waits for, for the report of a timeout
	note     string // what may explain a timeout

	conn    *tls.Conn // nil between connections
	release func() bool
	arrived time.Time
	input   []byte // received, and not yet decoded
	session
}

// open takes the next connection that begins a TLS handshake, and shows it a certificate. It
// returns when the device has sent data: some libraries check the certificate only after the
// handshake. If the device hangs up instead, the error is errRefused.
func (t *trial) open(f flaw) error {
	for {
		t.hangUp()
		t.want = "a connection"
		raw, err := t.arrival()
		if err != nil {
			return err
		}
		hello := false
		t.conn = tls.Server(raw, &tls.Config{
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
				hello = true
				return new(t.certs[f]), raw.SetDeadline(t.deadline)
			},
			ClientAuth:                  tls.RequestClientCert,
			SessionTicketsDisabled:      true, // a resumed session shows no certificate
			DynamicRecordSizingDisabled: true, // records of 16 KB from the start
		})
		t.release = context.AfterFunc(t.ctx, func() { raw.Close() })
		t.arrived, t.input = time.Now(), nil
		_ = raw.SetDeadline(t.within(helloTime)) // a closed connection fails the next read
		err = t.fill()
		switch {
		case err == nil:
			t.trusted = t.trusted || f == flawless
			return nil
		case !hello:
			t.note = fmt.Sprintf("; a connection began no TLS 1.2 or 1.3 (%.100q)", err)
		case errors.Is(err, os.ErrDeadlineExceeded):
			t.want = fmt.Sprintf("data or a hang-up after %s", f)
			return err
		default:
			return fmt.Errorf("%w on %s (%.100q)", errRefused, f, cause(err).Error())
		}
	}
}

// cause returns an error without the addresses of its connection.
func cause(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}

func (t *trial) arrival() (net.Conn, error) {
	if !time.Now().Before(t.deadline) {
		return nil, os.ErrDeadlineExceeded
	}
	select {
	case c := <-t.arrivals:
		return c, nil
	case <-time.After(time.Until(t.deadline)):
		return nil, os.ErrDeadlineExceeded
	case <-t.ctx.Done():
		return nil, t.ctx.Err()
	}
}

// secure is open with the valid certificate. A device that has accepted it before gets another try.
func (t *trial) secure() error {
	err := t.open(flawless)
	switch {
	case !errors.Is(err, errRefused):
		return err
	case t.trusted:
		t.want = "the end of the handshake"
		return errLost
	}
	return fmt.Errorf("%w: it must trust %s, and connect to a name that --name or --listen gives",
		err, caFile(t.dir, "crt"))
}

// hangUp ends the connection. It reads what still comes, because closing a socket with unread data
// resets it, and the device could lose the last answers.
func (t *trial) hangUp() {
	if t.conn == nil {
		return
	}
	if t.conn.CloseWrite() == nil && t.conn.SetReadDeadline(time.Now().Add(lingering)) == nil {
		_, _ = io.Copy(io.Discard, t.conn) // it ends with an error or without
	}
	t.release()
	t.conn.Close()
	t.conn = nil
}

// within returns the time after d, or the deadline if that is earlier.
func (t *trial) within(d time.Duration) time.Time {
	return time.Now().Add(min(d, time.Until(t.deadline)))
}

// fill waits for more input.
func (t *trial) fill() error {
	var buffer [4096]byte
	n, err := t.conn.Read(buffer[:])
	if t.input = append(t.input, buffer[:n]...); n > 0 {
		return nil
	}
	return err
}

// read returns the next packet. DISCONNECT and the end of the connection are errLost.
func (t *trial) read() (mqtt.Packet, error) {
	for {
		frame, rest, err := mqtt.Split(t.input, maxPacket)
		var p mqtt.Packet
		if frame != nil && err == nil {
			t.input = rest
			p, err = mqtt.Decode(t.hello.Version, frame)
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("the device sent an invalid packet: %.200q", err.Error())
		case p != nil && p.Type() == mqtt.DISCONNECT:
			return nil, errLost
		case p != nil:
			return p, nil
		}
		if err := t.fill(); errors.Is(err, os.ErrDeadlineExceeded) {
			return nil, err
		} else if err != nil {
			return nil, errLost
		}
	}
}

// send sends a packet. If the connection is broken, the next read tells.
func (t *trial) send(p mqtt.Packet) { _, _ = t.conn.Write(p.Append(nil, t.hello.Version)) }

// await handles packets until done returns true. done sees each packet after its answer. what
// names the packet that it waits for.
func (t *trial) await(what string, done func(mqtt.Packet) bool) error {
	t.want = what
	for {
		p, err := t.read()
		if err != nil {
			return err
		}
		if p.Type() == mqtt.CONNECT {
			return errors.New("the device sent a second CONNECT on a connection")
		}
		if t.withhold == nil || !t.withhold(p) {
			if err := t.answer(p); err != nil {
				return err
			}
		}
		if done(p) {
			return nil
		}
	}
}

// watch is await for what need not happen. It returns false after d.
func (t *trial) watch(d time.Duration, what string, done func(mqtt.Packet) bool) (bool, error) {
	_ = t.conn.SetReadDeadline(t.within(d)) // a closed connection fails the next read
	err := t.await(what, done)
	_ = t.conn.SetReadDeadline(t.deadline)
	if errors.Is(err, os.ErrDeadlineExceeded) && time.Now().Before(t.deadline) {
		return false, nil
	}
	return err == nil, err
}

func always(mqtt.Packet) bool { return true }
func never(mqtt.Packet) bool  { return false }
