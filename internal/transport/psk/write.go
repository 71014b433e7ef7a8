package psk

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"syscall"
	"time"
)

// buffers are buffers for one record. A connection holds one only while it writes.
var buffers = sync.Pool{New: func() any {
	p := make([]byte, 0, headerLen+maxPlaintext+512)
	return &p
}}

// seal encrypts p as a record and appends it to sealed. The caller holds writeMu, or is the
// handshake.
func (c *Conn) seal(typ recordType, p []byte) {
	if c.buffer == nil {
		c.buffer = buffers.Get().(*[]byte)
		c.sealed = (*c.buffer)[:0]
	}
	version := uint16(version12)
	if c.client != nil && c.out == nil && typ == recordHandshake && !c.greeted {
		version = 0x0301 // RFC 5246, E.1: old servers require it in the first record
	}
	start := len(c.sealed)
	c.sealed = append(c.sealed, byte(typ), byte(version>>8), byte(version), 0, 0)
	if c.out == nil {
		c.sealed = append(c.sealed, p...)
	} else {
		c.sealed = c.out.seal(c.sealed, typ, p)
	}
	binary.BigEndian.PutUint16(c.sealed[start+3:], uint16(len(c.sealed)-start-headerLen))
}

// flush writes the sealed records to w, up to an error.
func (c *Conn) flush(w io.Writer) error {
	for len(c.sealed) > 0 {
		n, err := w.Write(c.sealed)
		c.sealed = c.sealed[n:]
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrShortWrite
		}
	}
	if c.buffer != nil {
		buffers.Put(c.buffer)
		c.buffer, c.sealed = nil, nil
	}
	return nil
}

// sealAlert seals the alert that reading has caused, if there is one. It needs little memory,
// because alerts are short and few.
func (c *Conn) sealAlert() {
	owed := c.owedAlert.Swap(0)
	if owed == 0 || c.closeSealed {
		return
	}
	c.seal(recordAlert, []byte{byte(owed >> 8), byte(owed)})
	c.closeSealed = owed>>8 == levelFatal
}

// sendAlert sends the alert that reading has caused. If another goroutine is writing, that
// goroutine sends it. An alert that ends the connection waits for a blocking socket at most for
// alertTimeout.
func (c *Conn) sendAlert(w io.Writer) {
	for c.owedAlert.Load() != 0 && c.writeMu.TryLock() {
		if c.owedAlert.Load()>>8 == levelFatal {
			_ = c.inner.SetWriteDeadline(time.Now().Add(alertTimeout))
		}
		c.sealAlert()
		err := c.flush(w)
		c.writeMu.Unlock()
		if err != nil {
			return
		}
	}
}

// Write writes the data that an earlier TryWrite or Write has left, then p. If it returns an error,
// it has taken the first n bytes of p. Some of them may wait for the next Write.
func (c *Conn) Write(p []byte) (int, error) {
	if err := c.HandshakeContext(context.Background()); err != nil {
		return 0, err
	}
	n, err := c.write(c.inner, p)
	c.sendAlert(c.inner)
	return n, err
}

// TryWrite writes p without waiting, as far as sock takes it. If the socket is full, sock's Write
// returns a short count and syscall.EAGAIN. If TryWrite returns (n, syscall.EAGAIN), it has taken n
// bytes of p, and some of them may wait in the Conn. The caller must then call Write(p[n:]), even
// if that is empty. With an empty p, TryWrite writes only the data that waits.
func (c *Conn) TryWrite(sock io.Writer, p []byte) (int, error) {
	if !c.done.Load() {
		return 0, errNoHandshake
	}
	n, err := c.write(sock, p)
	if err == nil {
		c.sendAlert(sock)
	}
	return n, err
}

func (c *Conn) write(w io.Writer, p []byte) (n int, err error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	for {
		if err := c.flush(w); err != nil {
			return n, err
		}
		c.sealAlert()
		if c.closeSealed && n < len(p) {
			_ = c.flush(w)
			return n, errClosed
		}
		if n == len(p) && len(c.sealed) == 0 {
			return n, nil
		}
		if n < len(p) {
			chunk := p[n:min(n+cmp.Or(c.recordSize, maxPlaintext), len(p))]
			c.seal(recordApplicationData, chunk)
			n += len(chunk)
		}
	}
}

// TryClose sends close_notify, or the alert that reading has caused, if the socket takes it without
// waiting. Nothing can be written afterwards. TryClose does not close the socket.
func (c *Conn) TryClose(sock io.Writer) {
	if !c.done.Load() || !c.writeMu.TryLock() {
		return // another goroutine is writing; its write fails when the socket is closed
	}
	defer c.writeMu.Unlock()
	c.sealClose()
	if err := c.flush(sock); err != nil && !errors.Is(err, syscall.EAGAIN) {
		c.sealed = nil
	}
}

// sealClose seals close_notify, unless an alert that ends the connection was sealed before.
func (c *Conn) sealClose() {
	c.sealAlert()
	if !c.closeSealed {
		c.seal(recordAlert, []byte{levelWarning, byte(alertCloseNotify)})
		c.closeSealed = true
	}
}

// Close sends close_notify if that does not take long, and closes the underlying connection.
func (c *Conn) Close() error {
	if c.done.Load() && c.writeMu.TryLock() {
		if !c.closeSealed && len(c.sealed) == 0 {
			// otherwise the peer does not read, or the end was announced already
			_ = c.inner.SetWriteDeadline(time.Now().Add(alertTimeout))
			c.sealClose()
			_ = c.flush(c.inner)
		}
		c.writeMu.Unlock()
	}
	return c.inner.Close()
}
