package websocket

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Most clients send a valid upgrade request in one piece. greet answers it without http.Server,
// which saves the buffers, contexts and system calls of a hijacked request. http.Server gets all
// other connections, with the bytes that greet has read.

// firstRead is the buffer for the first read of a connection, and the readers that parse it.
type firstRead struct {
	data     [4 << 10]byte
	source   bytes.Reader
	buffered *bufio.Reader
}

// reader returns a buffered reader of p, which is a part of data.
func (f *firstRead) reader(p []byte) *bufio.Reader {
	f.source.Reset(p)
	if f.buffered == nil {
		f.buffered = bufio.NewReaderSize(&f.source, len(f.data))
	}
	f.buffered.Reset(&f.source)
	return f.buffered
}

// greeting is the job of greeting one connection.
type greeting struct {
	listener *Listener
	conn     *httpConn
}

// Run implements stack.Job.
func (g greeting) Run() { g.listener.greet(g.conn) }

var firstReads = sync.Pool{New: func() any { return new(firstRead) }}

const badRequest = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"

// greet reads the beginning of a new connection, and upgrades it or passes it to http.Server.
func (l *Listener) greet(hc *httpConn) {
	defer func() {
		if v := recover(); v != nil {
			l.refused(hc.RemoteAddr(), fmt.Errorf("panic: %v", v))
			_ = hc.Close()
		}
	}()
	buf := firstReads.Get().(*firstRead)
	defer firstReads.Put(buf)
	stop := context.AfterFunc(l.ctx, func() { _ = hc.Close() })
	p := hc.begin(buf.data[:])
	stop()
	switch {
	case hc.err != nil:
		if hc.begun { // with another protocol
			_ = hc.SetWriteDeadline(time.Now().Add(controlTimeout))
			_, _ = io.WriteString(hc, badRequest)
		}
		_ = hc.Close()
		l.report(hc)
	case !l.direct(hc, p, buf.reader(p)):
		hc.early = bytes.Clone(p)
		select {
		case l.requests <- accepted{conn: hc}:
		case <-l.ctx.Done():
			_ = hc.Close()
		}
	}
}

// direct upgrades a connection if p is a complete upgrade request that is accepted. in reads p.
func (l *Listener) direct(hc *httpConn, p []byte, in *bufio.Reader) bool {
	r, err := http.ReadRequest(in)
	if err != nil || in.Buffered() > 0 || !bytes.HasSuffix(p, []byte("\r\n\r\n")) ||
		r.ProtoMajor != 1 || r.Host == "" || !wantsUpgrade(r) {
		return false
	}
	for name := range r.Header {
		if name == "Expect" || strings.Contains(name, " ") { // only http.Server checks these
			return false
		}
	}
	protocol, refused := l.check(r)
	if refused != nil {
		return false
	}
	remote, refused := l.forwardedFor(r.Header[httpserver.ForwardedFor], hc.RemoteAddr())
	if refused != nil {
		return false
	}
	l.handOver(l.newConn(hc, remote), r, protocol, in)
	return true
}
