package websocket

import (
	"bufio"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/transport/httpfiles"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// version is the version of the WebSocket protocol (RFC 6455, 4.1).
const version = "13"

// keyGUID is part of the computation of the accept key from a client's key (RFC 6455, 1.3).
const keyGUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"

// Refusal is an error: the answer to a request that is not upgraded.
type Refusal struct {
	Status int // 0: the connection is closed without an answer
	Text   string
}

// Error returns the text.
func (r *Refusal) Error() string { return r.Text }

// serve handles a request. For an upgraded connection it is the last function that net/http's
// goroutine calls.
func (l *Listener) serve(w http.ResponseWriter, r *http.Request) {
	hc := r.Context().Value(connKey{}).(*httpConn)
	hc.handled.Store(true)
	defer l.recoverPanic(hc)
	switch {
	case wantsUpgrade(r):
		protocol, refused := l.check(r)
		if refused != nil {
			l.refuse(w, hc, refused)
			return
		}
		remote, refused := l.forwardedFor(r.Header[httpserver.ForwardedFor], hc.RemoteAddr())
		if refused != nil {
			l.refuse(w, hc, refused)
			return
		}
		l.upgrade(w, r, protocol, remote)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		l.refuse(w, hc, &Refusal{http.StatusMethodNotAllowed, "only GET and HEAD are served"})
	case l.o.HTTPDir != "":
		httpfiles.Dir{Path: l.o.HTTPDir, Patience: l.o.HandshakeTimeout}.ServeHTTP(w, r)
	default:
		l.refuse(w, hc, &Refusal{
			http.StatusUpgradeRequired,
			"this listener speaks MQTT over WebSocket: want an upgrade request",
		})
	}
}

// recoverPanic reports a panic, and closes only the connection that caused it.
func (l *Listener) recoverPanic(hc *httpConn) {
	if v := recover(); v != nil {
		if v != http.ErrAbortHandler { //nolint:errorlint // net/http's own value, not wrapped
			l.refused(hc.RemoteAddr(), fmt.Errorf("panic: %v", v))
			_ = hc.Close() // net/http does not close a connection that was taken from it
		}
		panic(http.ErrAbortHandler)
	}
}

// refuse answers a request with an error, or closes the connection without an answer.
func (l *Listener) refuse(w http.ResponseWriter, hc *httpConn, cause *Refusal) {
	l.refused(hc.RemoteAddr(), cause)
	if cause.Status == 0 {
		panic(http.ErrAbortHandler)
	}
	h := w.Header()
	h.Set("Connection", "close")
	if cause.Status == http.StatusUpgradeRequired { // RFC 9110, 15.5.22; RFC 6455, 4.2.2
		// a header of its own: net/http looks for one that is exactly "close"
		h.Add("Connection", "Upgrade")
		h.Set("Upgrade", "websocket")
		h.Set("Sec-WebSocket-Version", version)
	}
	http.Error(w, cause.Text, cause.Status)
}

// wantsUpgrade reports whether a request asks for an upgrade to WebSocket, even if it has mistakes.
func wantsUpgrade(r *http.Request) bool {
	return hasToken(r.Header.Values("Upgrade"), "websocket")
}

// check returns the sub-protocol for an upgrade request, or the reason to refuse the request.
func (l *Listener) check(r *http.Request) (protocol string, refused *Refusal) {
	if len(l.o.Origins) > 0 {
		origins := r.Header.Values("Origin")
		if len(origins) != 1 || !slices.Contains(l.o.Origins, origins[0]) {
			return "", &Refusal{0, fmt.Sprintf("the origin %.200q is not allowed", origins)}
		}
	}
	return check(r, l.o.Signatures)
}

// check does the part of Listener.check that RFC 6455 asks for (4.2.1). forAWS is as for
// validKey.
func check(r *http.Request, forAWS bool) (protocol string, refused *Refusal) {
	bad := func(text string) (string, *Refusal) { return "", &Refusal{http.StatusBadRequest, text} }
	keys := r.Header.Values("Sec-WebSocket-Key")
	switch versions := r.Header.Values("Sec-WebSocket-Version"); {
	case r.Method != http.MethodGet:
		return "", &Refusal{
			http.StatusMethodNotAllowed, "an upgrade to WebSocket must be a GET request",
		}
	case !r.ProtoAtLeast(1, 1):
		return bad("an upgrade to WebSocket needs HTTP/1.1")
	case !hasToken(r.Header.Values("Connection"), "upgrade"):
		return bad("an upgrade request must have the header Connection: Upgrade")
	case len(versions) != 1 || versions[0] != version:
		return "", &Refusal{http.StatusUpgradeRequired, "Sec-WebSocket-Version must be " + version}
	case len(keys) != 1 || !validKey(keys[0], forAWS):
		return bad("Sec-WebSocket-Key must be 16 bytes in base64")
	case r.ContentLength != 0:
		return bad("an upgrade request must have no body")
	}
	for _, value := range r.Header.Values("Sec-WebSocket-Protocol") {
		for offered := range strings.SplitSeq(value, ",") {
			if offered = strings.Trim(offered, " \t"); offered == "mqtt" || offered == "mqttv3.1" {
				// [MQTT-6.0.0-3, MQTT-6.0.0-4]
				return strings.Clone(offered), nil
			}
		}
	}
	return bad("Sec-WebSocket-Protocol must offer mqtt or mqttv3.1")
}

// hasToken reports whether a header with a list of tokens contains a token, ignoring case (RFC
// 9110, 5.6.1).
func hasToken(values []string, token string) bool {
	for _, value := range values {
		for t := range strings.SplitSeq(value, ",") {
			if strings.EqualFold(strings.Trim(t, " \t"), token) {
				return true
			}
		}
	}
	return false
}

// The sizes of the nonce in Sec-WebSocket-Key, in bytes: that of RFC 6455, and that of AWS's first
// device SDK for Python (AWSIoTPythonSDK).
const (
	nonceSize       = 16
	pythonNonceSize = 128
)

// validKey reports whether a key has a nonce of the right size. If forAWS is true, that may also be
// pythonNonceSize.
func validKey(key string, forAWS bool) bool {
	nonce, err := base64.StdEncoding.DecodeString(key)
	return err == nil && (len(nonce) == nonceSize || forAWS && len(nonce) == pythonNonceSize)
}

// acceptHeader returns the line of the response that answers a valid key.
func acceptHeader(key string) string {
	if len(key) == base64.StdEncoding.EncodedLen(pythonNonceSize) {
		// That SDK finds the header only in lower case.
		return "sec-websocket-accept: " + acceptKey(key) + "\r\n"
	}
	return "Sec-WebSocket-Accept: " + acceptKey(key) + "\r\n"
}

// acceptKey returns the accept key for a client's key (RFC 6455, 4.2.2).
func acceptKey(key string) string {
	sum := sha1.Sum([]byte(key + keyGUID))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// upgrade takes the connection from net/http, answers the request, and waits until Accept has
// returned the connection.
func (l *Listener) upgrade(
	w http.ResponseWriter, r *http.Request, protocol string, remote net.Addr,
) {
	nc, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil { // StateClosed follows, which calls wg.Done
		l.refused(r.Context().Value(connKey{}).(*httpConn).RemoteAddr(),
			fmt.Errorf("upgrade: %w", err))
		return
	}
	defer l.wg.Done()
	l.handOver(l.newConn(nc.(*httpConn), remote), r, protocol, buffered.Reader)
}

func (l *Listener) newConn(hc *httpConn, remote net.Addr) *Conn {
	c := newConn(hc.Conn, l.o.MaxFrame)
	c.began, c.remote = hc.started, remote
	return c
}

// handOver answers the request, and waits until Accept has returned c.
func (l *Listener) handOver(c *Conn, r *http.Request, protocol string, buffered *bufio.Reader) {
	if l.o.Signatures && strings.Contains(r.URL.RawQuery, "X-Amz-") {
		s, _ := sigv4.Read(r, nil) // a malformed one becomes null, which the login refuses
		if s != nil && s.Service() == "iotdata" && r.URL.Path != "/mqtt" {
			// A signed URL for one operation of AWS's data plane must not become a login.
			s = nil
		}
		text, _ := json.Marshal(s) // it has only texts and a time of four digits
		c.signature = new(string(text))
	}
	if err := c.answer(r, protocol, buffered, l.o.HandshakeTimeout); err != nil {
		l.refused(c.RemoteAddr(), fmt.Errorf("upgrade: %w", err))
		return
	}
	select {
	case l.upgraded <- c:
	case <-l.ctx.Done():
		_ = c.Close()
	}
}

// answer tells the client that the connection is a WebSocket now. buffered has what net/http has
// read already. After an error, the connection is closed.
func (c *Conn) answer(
	r *http.Request, protocol string, buffered *bufio.Reader, timeout time.Duration,
) error {
	c.forwarded = len(r.Header[httpserver.ForwardedFor]) > 0
	if n := buffered.Buffered(); n > 0 {
		c.early = make([]byte, n)
		_, _ = buffered.Read(c.early) // cannot fail: the buffer has n bytes
	}
	_ = c.inner.SetWriteDeadline(c.Began().Add(timeout))
	_, err := c.inner.Write([]byte("HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n" +
		"Connection: Upgrade\r\n" + acceptHeader(r.Header.Get("Sec-WebSocket-Key")) +
		"Sec-WebSocket-Protocol: " + protocol + "\r\n\r\n"))
	if err != nil {
		_ = c.inner.Close()
		return err
	}
	_ = c.inner.SetDeadline(time.Time{})
	return nil
}

// Upgrade makes a Conn of the connection of a request, without a Listener. It is for handlers of an
// httpserver.Server. client is the address for Conn.RemoteAddr. If the error is a *[Refusal], the
// handler must answer with it. After any other error the connection is closed. After a success the
// handler must also close the connection of the httpserver at the end.
func Upgrade(w http.ResponseWriter, r *http.Request, client net.Addr) (*Conn, error) {
	if !wantsUpgrade(r) {
		return nil, &Refusal{http.StatusUpgradeRequired, "expected an upgrade to WebSocket"}
	}
	protocol, refused := check(r, false)
	if refused != nil {
		return nil, refused
	}
	_, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}
	c := newConn(httpserver.ConnOf(r.Context()).Conn, DefaultMaxFrame)
	c.began, c.remote = time.Now(), client
	if err := c.answer(r, protocol, buffered.Reader, DefaultHandshakeTimeout); err != nil {
		return nil, err
	}
	return c, nil
}
