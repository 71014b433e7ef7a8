// Package sqldriver opens PostgreSQL and MySQL so that a server cannot crash the process or fill
// its memory. Package readlimit limits what the drivers read. A panic in a driver becomes an error
// of that connection, also in the goroutines of database/sql.
package sqldriver

import (
	"context"
	"database/sql/driver"
	"fmt"
	"net"

	"github.com/uniomq/unio/internal/lib/limits/readlimit"
)

// link is the state of one connection below its driver. database/sql serializes the calls.
type link struct {
	socket      net.Conn
	established bool // the driver has returned the connection
	// refused is why a response was not passed on. The MySQL driver only reports a bad connection.
	refused error
	broken  error // why the driver must not be called any more
}

// call calls into the driver. After a panic it closes the socket, and fails from then on.
func (l *link) call(f func() error) (err error) {
	if l.broken != nil {
		return l.broken
	}
	defer func() {
		if v := recover(); v != nil {
			l.broken = fmt.Errorf("%w: %v", readlimit.ErrMalformed, v)
			err = l.broken
			if l.socket != nil {
				_ = l.socket.Close() // the connection has failed already
			}
		}
	}()
	err = f()
	if err != nil && l.refused != nil {
		return l.refused
	}
	return err
}

// get is call for a function with a result.
func get[T any](l *link, f func() (T, error)) (result T, err error) {
	err = l.call(func() (err error) {
		result, err = f()
		return err
	})
	return result, err
}

// fullConn is what the connections of both drivers implement.
type fullConn interface {
	driver.Conn
	driver.ConnPrepareContext
	driver.ConnBeginTx
	driver.ExecerContext
	driver.Pinger
	driver.NamedValueChecker
	driver.SessionResetter
}

// connector connects through a link. The embedded Connector only names the driver.
type connector struct {
	driver.Connector
	through func(*link) (driver.Connector, error)
}

func (c connector) Connect(ctx context.Context) (driver.Conn, error) {
	l := new(link)
	own, err := c.through(l)
	if err != nil {
		return nil, err
	}
	inner, err := get(l, func() (driver.Conn, error) { return own.Connect(ctx) })
	if err != nil {
		return nil, err
	}
	l.established = true
	return &conn{inner.(fullConn), l}, nil
}

// conn contains the panics of a driver's connection, and stmt, tx and rows those of its results.
type conn struct {
	fullConn
	link *link
}

func (c *conn) PrepareContext(ctx context.Context, query string) (driver.Stmt, error) {
	return get(c.link, func() (driver.Stmt, error) {
		inner, err := c.fullConn.PrepareContext(ctx, query)
		return stmt{inner, c.link}, err
	})
}

func (c *conn) BeginTx(ctx context.Context, o driver.TxOptions) (driver.Tx, error) {
	return get(c.link, func() (driver.Tx, error) {
		inner, err := c.fullConn.BeginTx(ctx, o)
		return tx{inner, c.link}, err
	})
}

func (c *conn) ExecContext(
	ctx context.Context, query string, args []driver.NamedValue,
) (driver.Result, error) {
	return get(c.link, func() (driver.Result, error) {
		return c.fullConn.ExecContext(ctx, query, args)
	})
}

func (c *conn) Ping(ctx context.Context) error {
	return c.link.call(func() error { return c.fullConn.Ping(ctx) })
}

func (c *conn) ResetSession(ctx context.Context) error {
	if c.link.call(func() error { return c.fullConn.ResetSession(ctx) }) != nil {
		return driver.ErrBadConn
	}
	return nil
}

func (c *conn) IsValid() bool {
	validator, ok := c.fullConn.(driver.Validator)
	return c.link.broken == nil && (!ok || validator.IsValid())
}

// Close also calls a driver that has panicked, so that its goroutines end.
func (c *conn) Close() error { return (&link{socket: c.link.socket}).call(c.fullConn.Close) }

type tx struct {
	driver.Tx
	link *link
}

func (t tx) Commit() error   { return t.link.call(t.Tx.Commit) }
func (t tx) Rollback() error { return t.link.call(t.Tx.Rollback) }

type stmt struct {
	driver.Stmt
	link *link
}

func (s stmt) Close() error { return s.link.call(s.Stmt.Close) }

func (s stmt) ExecContext(ctx context.Context, args []driver.NamedValue) (driver.Result, error) {
	return get(s.link, func() (driver.Result, error) {
		return s.Stmt.(driver.StmtExecContext).ExecContext(ctx, args)
	})
}

func (s stmt) QueryContext(ctx context.Context, args []driver.NamedValue) (driver.Rows, error) {
	return get(s.link, func() (driver.Rows, error) {
		inner, err := s.Stmt.(driver.StmtQueryContext).QueryContext(ctx, args)
		if err != nil {
			return nil, err
		}
		return rows{inner, inner.Columns(), s.link}, nil
	})
}

type rows struct {
	inner   driver.Rows
	columns []string
	link    *link
}

func (r rows) Columns() []string { return r.columns }
func (r rows) Close() error      { return r.link.call(r.inner.Close) }

// ColumnTypeDatabaseTypeName implements driver.RowsColumnTypeDatabaseTypeName.
func (r rows) ColumnTypeDatabaseTypeName(column int) (name string) {
	if typed, ok := r.inner.(driver.RowsColumnTypeDatabaseTypeName); ok {
		_ = r.link.call(func() error { // After a panic of the driver, Next fails too.
			name = typed.ColumnTypeDatabaseTypeName(column)
			return nil
		})
	}
	return name
}

func (r rows) Next(to []driver.Value) error {
	return r.link.call(func() error { return r.inner.Next(to) })
}
