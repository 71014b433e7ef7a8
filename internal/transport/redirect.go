package transport

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

// redirectingListener is below the TLS of an admin listener. It sends a browser that has come with
// http:// to https://.
type redirectingListener struct{ net.Listener }

// Accept implements net.Listener.
func (l redirectingListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &redirectingConn{Conn: nc}, nil
}

// redirectingConn answers a first request that is not encrypted. The TLS handshake reads it, so its
// timeout applies.
type redirectingConn struct {
	net.Conn
	hasBegun bool
}

var errPlainHTTP = errors.New("the client speaks HTTP without TLS")

// Read implements net.Conn.
func (c *redirectingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.hasBegun || n == 0 {
		return n, err
	}
	c.hasBegun = true
	if isMethod := 'A' <= p[0] && p[0] <= 'Z'; !isMethod { // No TLS record begins with a letter.
		return n, err
	}
	rest := io.LimitReader(c.Conn, httpserver.MaxHeaderBytes)
	request, err := http.ReadRequest(bufio.NewReader(io.MultiReader(bytes.NewReader(p[:n]), rest)))
	if err == nil {
		err = answerWithoutTLS(c.Conn, request)
	}
	return 0, errors.Join(errPlainHTTP, err)
}

// NetConn returns the connection underneath.
func (c *redirectingConn) NetConn() net.Conn { return c.Conn }

// answerWithoutTLS redirects only what has no secret. A program that followed a redirect would go
// on sending its key in the clear.
func answerWithoutTLS(w io.Writer, r *http.Request) error {
	const text = "This port speaks TLS. Use https:// instead of http://.\n"
	answer := &http.Response{
		StatusCode: http.StatusBadRequest, ProtoMajor: 1, ProtoMinor: 1, Close: true, Request: r,
		Header: http.Header{"Content-Type": {"text/plain; charset=utf-8"}},
		Body:   io.NopCloser(strings.NewReader(text)), ContentLength: int64(len(text)),
	}
	onlyReads := r.Method == http.MethodGet || r.Method == http.MethodHead
	if onlyReads && r.Host != "" && r.Header.Get("Authorization") == "" {
		answer.StatusCode = http.StatusTemporaryRedirect
		answer.Header.Set("Location", "https://"+r.Host+r.URL.RequestURI())
	}
	return answer.Write(w)
}
