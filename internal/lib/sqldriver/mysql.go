package sqldriver

import (
	"bytes"
	"compress/zlib"
	"context"
	"crypto/tls"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/go-sql-driver/mysql"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// MySQL returns a database without connecting to it. base is that of each connection's
// readlimit.Budget.
func MySQL(config *mysql.Config, base int64) (*sql.DB, error) {
	plain, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	dial := new(net.Dialer).DialContext
	if config.DialFunc != nil {
		dial = config.DialFunc
	}
	through := func(l *link) (driver.Connector, error) {
		own := config.Clone()
		if own.TLS != nil {
			// The driver sends the password of caching_sha2_password over what it knows as secure.
			own.TLS, own.Net = nil, "unix"
		}
		own.DialFunc = func(ctx context.Context, _, address string) (net.Conn, error) {
			socket, err := dial(ctx, config.Net, address)
			if err != nil {
				return nil, err
			}
			l.socket = socket
			c := &mysqlConn{link: l, config: config, base: base}
			c.Conn = readlimit.NewExchange(socket, base, c.frame)
			return &mysqlSocket{socket, c}, nil
		}
		return mysql.NewConnector(own)
	}
	return sql.OpenDB(connector{plain, through}), nil
}

// mysqlSocket is what the driver has. Other goroutines may close it, and set its deadlines.
type mysqlSocket struct {
	net.Conn
	packets *mysqlConn
}

func (s *mysqlSocket) Read(p []byte) (int, error) {
	n, err := s.packets.Conn.Read(p)
	if errors.Is(err, readlimit.ErrTooLarge) || errors.Is(err, readlimit.ErrMalformed) ||
		errors.Is(err, mysql.ErrNoTLS) {
		s.packets.link.refused = err
	}
	return n, err
}

func (s *mysqlSocket) Write(p []byte) (int, error) { return s.packets.write(p) }

// SyscallConn lets the driver find out whether the server has closed an idle connection.
func (s *mysqlSocket) SyscallConn() (syscall.RawConn, error) {
	if raw, ok := s.Conn.(syscall.Conn); ok {
		return raw.SyscallConn()
	}
	return unchecked{}, nil
}

// unchecked stands for a connection without a descriptor, such as one through a SOCKS proxy.
type unchecked struct{}

func (unchecked) Control(func(uintptr)) error    { return nil }
func (unchecked) Read(func(uintptr) bool) error  { return nil }
func (unchecked) Write(func(uintptr) bool) error { return nil }

// mysqlConn checks the packets of one connection.
//
// The driver offers no way to read above its own TLS. So it gets no configuration of TLS, and
// mysqlConn inserts the SSLRequest and the handshake. That is one more packet than the driver
// counts, so the sequence numbers differ by one until the login ends.
type mysqlConn struct {
	Conn   *readlimit.Exchange
	link   *link
	config *mysql.Config
	base   int64

	phase      mysqlPhase
	compressed bool // the driver has asked for compression, which begins after the login
	position   int  // of the next packet in the response to a command
}

type mysqlPhase int

const (
	beforeGreeting mysqlPhase = iota
	afterGreeting
	loggingIn
	loggedIn
)

// The layout of packets: a length of three bytes, a sequence number, and the payload.
const (
	sequenceAt           = 3
	mysqlHeaderSize      = 4
	compressedHeaderSize = 7
	sslRequestSize       = 32

	compressFlag = 0x20 // in the first byte of the capabilities
	sslFlag      = 0x08 // in their second byte
)

func uint24(b []byte) int { return int(b[0]) | int(b[1])<<8 | int(b[2])<<16 }

// frame is a readlimit.Framing.
func (c *mysqlConn) frame(r *readlimit.Reader) (int, error) {
	if c.phase == loggedIn && c.compressed {
		return compressedFrame(r)
	}
	packet, err := peekPacket(r, mysqlHeaderSize)
	if err != nil {
		return 0, err
	}
	payload := packet[mysqlHeaderSize:]
	switch {
	case len(payload) == 0:
		return 0, readlimit.ErrMalformed
	case c.phase == beforeGreeting:
		c.phase = afterGreeting
		err = c.checkGreeting(payload)
	case c.phase == loggingIn:
		if !isLoginResponse(payload) {
			return 0, readlimit.ErrMalformed
		}
		if c.config.TLS != nil {
			packet[sequenceAt]--
		}
		if payload[0] == okPacket {
			c.phase = loggedIn
		}
	case !c.link.established && !isVariableResponse(c.position, payload):
		return 0, readlimit.ErrMalformed
	case c.position == 0 && (payload[0] == 0xfd || payload[0] == 0xfe):
		return 0, readlimit.ErrMalformed // it announces more than 65,535 columns
	}
	c.position++
	return len(packet), err
}

// peekPacket returns a whole packet, and charges for it.
func peekPacket(r *readlimit.Reader, headerSize int) ([]byte, error) {
	header, err := r.Peek(headerSize)
	if err != nil {
		return nil, err
	}
	packet, err := r.Peek(headerSize + uint24(header))
	if err != nil {
		return nil, err
	}
	return packet, r.Spend(int64(len(packet)))
}

// compressedFrame charges for a packet after decompression. The driver would inflate without limit.
func compressedFrame(r *readlimit.Reader) (int, error) {
	packet, err := peekPacket(r, compressedHeaderSize)
	if err != nil {
		return 0, err
	}
	announced := int64(uint24(packet[mysqlHeaderSize:]))
	if err := r.Spend(announced); err != nil || announced == 0 {
		return len(packet), err
	}
	inflated, err := zlib.NewReader(bytes.NewReader(packet[compressedHeaderSize:]))
	if err != nil {
		return 0, readlimit.ErrMalformed
	}
	if n, _ := io.CopyN(io.Discard, inflated, announced+1); n != announced {
		return 0, readlimit.ErrMalformed
	}
	return len(packet), nil
}

// checkGreeting may change the greeting.
func (c *mysqlConn) checkGreeting(payload []byte) error {
	// These are offsets after the version of the server.
	const capabilitiesAt, mariaDBCapabilitiesAt, saltAt, pluginAt = 13, 27, 31, 44
	if isError(payload) {
		return nil
	}
	_, rest, _ := bytes.Cut(payload[1:], []byte{0})
	if len(rest) < pluginAt {
		return readlimit.ErrMalformed
	}
	// With MariaDB's cache of metadata the driver allocates the columns of every statement.
	clear(rest[mariaDBCapabilitiesAt:saltAt])
	if c.config.TLS == nil {
		return nil
	}
	if rest[capabilitiesAt+1]&sslFlag == 0 {
		return mysql.ErrNoTLS
	}
	// For an unknown plugin the driver uses its default. The server then switches to
	// sha256_password in a packet of its own, whose response write replaces.
	if at := bytes.Index(rest, []byte("sha256_password")); at >= 0 {
		rest[at] = '-'
	}
	return nil
}

// write sends what the driver writes. During the login that is one whole packet.
func (c *mysqlConn) write(p []byte) (int, error) {
	if c.phase == loggedIn {
		c.position = 0
		return c.Conn.Write(p)
	}
	if p[sequenceAt] == 0 { // the driver sends a command, although the server has not sent OK
		return 0, readlimit.ErrMalformed
	}
	packet := slices.Clone(p)
	if c.phase != loggingIn {
		c.phase = loggingIn
		c.compressed = packet[mysqlHeaderSize]&compressFlag != 0
		if err := c.startTLS(packet); err != nil {
			c.link.refused = err
			return 0, err
		}
	}
	if c.config.TLS != nil {
		packet = c.overTLS(packet)
	}
	if _, err := c.Conn.Write(packet); err != nil {
		return 0, err
	}
	return len(p), nil
}

// startTLS begins TLS if it is configured, and sets its flag in the driver's first packet.
func (c *mysqlConn) startTLS(response []byte) error {
	if c.config.TLS == nil {
		return nil
	}
	response[mysqlHeaderSize+1] |= sslFlag
	request := append([]byte{sslRequestSize, 0, 0}, response[sequenceAt:][:1+sslRequestSize]...)
	if _, err := c.link.socket.Write(request); err != nil {
		return err
	}
	secure := tls.Client(c.link.socket, c.config.TLS)
	c.Conn = readlimit.NewExchange(secure, c.base, c.frame)
	return secure.Handshake()
}

// overTLS returns a packet of the login as the driver would have sent it over its own TLS.
func (c *mysqlConn) overTLS(packet []byte) []byte {
	const askForPublicKey = "\x01" // of sha256_password, which takes the password itself over TLS
	packet[sequenceAt]++
	if string(packet[mysqlHeaderSize:]) != askForPublicKey {
		return packet
	}
	n := len(c.config.Passwd) + 1
	header := []byte{byte(n), byte(n >> 8), byte(n >> 16), packet[sequenceAt]}
	return append(header, c.config.Passwd+"\x00"...)
}
