package nats

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// dialer makes the connection of one link. It also does the handshake of TLS, which follows the
// server's first line, so that the responses are checked above TLS.
type dialer struct {
	*connector
	ctx    context.Context
	socket net.Conn        // of the last attempt
	conn   *readlimit.Conn // what the library has of it
}

// SkipTLSHandshake tells the library that Dial does the handshake.
func (*dialer) SkipTLSHandshake() bool { return true }

// Dial implements nats.CustomDialer.
func (d *dialer) Dial(network, address string) (net.Conn, error) {
	socket, err := d.dial(d.ctx, network, address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(d.ctx, func() { _ = socket.Close() })()
	d.socket = socket
	d.conn, err = d.greet(address)
	if err != nil {
		_ = socket.Close() // the connection has failed already
		return nil, err
	}
	return d.conn, nil
}

// greet reads the server's INFO, and starts TLS if either side wants it. The result has the INFO
// again.
func (d *dialer) greet(address string) (*readlimit.Conn, error) {
	if err := d.socket.SetDeadline(time.Now().Add(nats.DefaultTimeout)); err != nil {
		return nil, err
	}
	plain := readlimit.NewConn(d.socket, d.limits.Response, frame)
	line, err := plain.Line()
	if err != nil {
		return nil, err
	}
	var info struct {
		Required  bool `json:"tls_required"`
		Available bool `json:"tls_available"`
	}
	operation, arguments, _ := bytes.Cut(line, []byte(" "))
	if string(operation) != "INFO" || json.Unmarshal(arguments, &info) != nil {
		return nil, nats.ErrNoInfoReceived
	}
	config := new(tls.Config)
	switch {
	case d.tls == nil && !info.Required:
		return plain, nil
	case !info.Required && !info.Available:
		return nil, nats.ErrSecureConnWanted
	case d.tls != nil:
		config = d.tls.Clone()
	}
	config.ServerName, _, _ = net.SplitHostPort(address)
	secure := tls.Client(d.socket, config)
	if err := secure.HandshakeContext(d.ctx); err != nil {
		return nil, err
	}
	again := io.MultiReader(bytes.NewReader(line), secure)
	reader := readlimit.NewReader(again, plain.Budget, frame)
	return &readlimit.Conn{Conn: secure, Reader: reader}, nil
}

const (
	lineCost = 32 // what the library needs for a line besides its bytes
	// maxMessage is the limit for a message, in bytes. Only the acknowledgements of streams arrive.
	maxMessage = 8 << 10
)

var crlf = []byte("\r\n")

// frame is a readlimit.Framing. The library allocates the size that MSG and HMSG announce. It
// accepts other line endings than CRLF, but might then see the start of a line where frame sees
// none.
func frame(r *readlimit.Reader) (int, error) {
	line, err := r.Line()
	if err != nil {
		return 0, err
	}
	if len(line) <= len(crlf) || bytes.IndexByte(line, '\r') != len(line)-len(crlf) {
		return 0, readlimit.ErrMalformed
	}
	if bytes.IndexByte([]byte("MmHh"), line[0]) < 0 {
		return len(line), r.Spend(int64(len(line) + lineCost))
	}
	arguments := bytes.TrimRight(line, " \t\r\n")
	last := arguments[bytes.LastIndexAny(arguments, " \t")+1:]
	size, err := strconv.ParseUint(string(last), 10, 64)
	if err != nil {
		return 0, readlimit.ErrMalformed
	}
	if size > maxMessage {
		return 0, readlimit.TooLarge(maxMessage)
	}
	message, err := r.Peek(len(line) + int(size) + len(crlf))
	if err != nil {
		return 0, err
	}
	if !bytes.HasSuffix(message, crlf) {
		return 0, readlimit.ErrMalformed
	}
	return len(message), r.Spend(int64(len(message) + lineCost))
}
