package websocket

import (
	"bufio"
	"bytes"
	"net/http"
	"strings"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

// Most clients send a valid upgrade request in one piece. httpConn takes such a request for itself,
// and tells net/http that the connection has ended. That saves the goroutine, the buffers and the
// system calls of a hijacked request. net/http answers everything else.

// directUpgrade is a request that was taken so.
type directUpgrade struct {
	request  *http.Request
	protocol string
	conn     *Conn
}

// direct returns nil unless p is a complete upgrade request that is accepted.
func (l *Listener) direct(hc *httpConn, p []byte) *directUpgrade {
	in := bufio.NewReaderSize(bytes.NewReader(p), len(p))
	r, err := http.ReadRequest(in)
	if err != nil || in.Buffered() > 0 || !bytes.HasSuffix(p, []byte("\r\n\r\n")) ||
		r.ProtoMajor != 1 || r.Host == "" || !wantsUpgrade(r) {
		return nil
	}
	for name := range r.Header {
		if name == "Expect" || strings.Contains(name, " ") { // only http.Server checks these
			return nil
		}
	}
	protocol, refused := l.check(r)
	if refused != nil {
		return nil
	}
	remote, refused := l.forwardedFor(r.Header[httpserver.ForwardedFor], hc.RemoteAddr())
	if refused != nil {
		return nil
	}
	return &directUpgrade{r, protocol, l.newConn(hc, remote)}
}
