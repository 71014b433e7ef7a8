package sqldriver

import (
	"bytes"
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// Postgres returns a database without connecting to it. base is that of each connection's
// readlimit.Budget, and iterations is the limit of SCRAM.
func Postgres(config *pgx.ConnConfig, base int64, iterations int) *sql.DB {
	return sql.OpenDB(&postgresHosts{
		Connector: stdlib.GetConnector(*config), config: config,
		connectorFor: func(one *pgx.ConnConfig) driver.Connector {
			return postgresConnector(one, base, iterations)
		},
	})
}

func postgresConnector(config *pgx.ConnConfig, base int64, iterations int) driver.Connector {
	through := func(l *link) (driver.Connector, error) {
		p := &postgres{budget: readlimit.NewBudget(base), base: base, iterations: iterations}
		own := config.Copy()
		// The driver also dials to cancel a query, in another goroutine.
		own.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			socket, err := config.DialFunc(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return postgresSocket{socket, p}, nil
		}
		own.AfterNetConnect = func(
			_ context.Context, _ *pgconn.Config, socket net.Conn,
		) (net.Conn, error) {
			l.socket = socket // a wrapper would hide TLS from the channel binding of SCRAM
			return socket, nil
		}
		own.BuildFrontend = p.newFrontend
		own.OnNotification = func(*pgconn.PgConn, *pgconn.Notification) {} // or pgx keeps them all
		return stdlib.GetConnector(*own), nil
	}
	return connector{stdlib.GetConnector(*config), through}
}

// WithPgx calls f with the connection of pgx behind a connection of a result of Postgres.
func WithPgx(c *sql.Conn, f func(*pgx.Conn) error) error {
	return c.Raw(func(raw any) error {
		own := raw.(*conn)
		return own.link.call(func() error { return f(own.fullConn.(*stdlib.Conn).Conn()) })
	})
}

// postgres limits the responses on one connection.
type postgres struct {
	budget     *readlimit.Budget
	base       int64
	iterations int
	writing    atomic.Bool

	// The fields below belong to the goroutine that reads messages.
	loginSteps   int
	settings     map[string]int // the size of each ParameterStatus, which the driver keeps
	settingBytes int64
}

const (
	maxLoginSteps = 16
	// The driver queues what arrives during a write. It handles all else one message at a time, so
	// only one in streamDiscount of those bytes is charged.
	streamDiscount = 64
	itemSize       = 32 // what the driver needs for a column, a parameter or a setting, in bytes
)

// postgresSocket charges for bytes below TLS.
type postgresSocket struct {
	net.Conn
	of *postgres
}

func (s postgresSocket) Read(p []byte) (int, error) {
	n, err := s.Conn.Read(p)
	cost := int64(n)
	if !s.of.writing.Load() {
		cost = (cost + streamDiscount - 1) / streamDiscount
	}
	if err := s.of.budget.Spend(cost); err != nil {
		return 0, err
	}
	return n, err
}

// postgresWriter renews the budget. The driver writes all requests of a batch at once.
type postgresWriter struct {
	io.Writer
	of *postgres
}

func (w postgresWriter) Write(p []byte) (int, error) {
	w.of.budget.Renew(int64(len(p)))
	w.of.writing.Store(true)
	defer w.of.writing.Store(false)
	return w.Writer.Write(p)
}

func (p *postgres) newFrontend(r io.Reader, w io.Writer) *pgproto3.Frontend {
	p.loginSteps, p.settings, p.settingBytes = 0, make(map[string]int), 0
	return pgproto3.NewFrontend(readlimit.NewReader(r, p.budget, p.frame), postgresWriter{w, p})
}

// frame is a readlimit.Framing. A message has a type, a length that includes itself, and a body.
func (p *postgres) frame(r *readlimit.Reader) (int, error) {
	const headerSize = 5
	header, err := r.Peek(headerSize)
	if err != nil {
		return 0, err
	}
	length := 1 + int(int32(binary.BigEndian.Uint32(header[1:])))
	if length < headerSize {
		return 0, readlimit.ErrMalformed
	}
	message, err := r.Peek(length)
	if err != nil {
		return 0, err
	}
	return length, p.check(message[0], message[headerSize:])
}

func (p *postgres) check(kind byte, body []byte) error {
	switch kind {
	case 'D', 'T': // DataRow, RowDescription
		if len(body) >= 2 && int(binary.BigEndian.Uint16(body))*4 > len(body) {
			return readlimit.ErrMalformed
		}
	case 'v': // NegotiateProtocolVersion
		if len(body) >= 8 {
			return p.budget.Fits(int64(binary.BigEndian.Uint32(body[4:])) * itemSize)
		}
	case 'R': // a step of the login
		p.loginSteps++
		if p.loginSteps > maxLoginSteps {
			return readlimit.ErrMalformed
		}
		if len(body) >= 4 && binary.BigEndian.Uint32(body) == pgproto3.AuthTypeSASLContinue {
			return readlimit.SCRAM(body[4:], p.iterations)
		}
	case 'S': // ParameterStatus
		name, _, _ := bytes.Cut(body, []byte{0})
		size := len(body) + 2*itemSize
		p.settingBytes += int64(size - p.settings[string(name)])
		p.settings[string(name)] = size
		if limit := p.base / 4; p.settingBytes > limit {
			return readlimit.TooLarge(limit)
		}
	}
	return nil
}
