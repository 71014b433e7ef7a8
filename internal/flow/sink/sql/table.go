package sql

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sqldriver"
)

var createTable = lazyregexp.New(`(?i)^\s*CREATE\s+TABLE\s`)

// CreateTable implements sink.TableCreator. The statement is prepared, so that the database refuses
// a second statement after the first.
func (c *connector) CreateTable(ctx context.Context, statement string) error {
	if !createTable.MatchString(statement) {
		return errors.New("expected one statement that begins with CREATE TABLE")
	}
	conn, err := c.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer conn.Close() // It goes back to the pool.
	if c.postgres {
		return sqldriver.WithPgx(conn, func(pg *pgx.Conn) error {
			_, err := pg.PgConn().ExecParams(ctx, statement, nil, nil, nil, nil).Close()
			return err
		})
	}
	prepared, err := conn.PrepareContext(ctx, statement)
	if err != nil {
		return err
	}
	defer prepared.Close()
	_, err = prepared.ExecContext(ctx)
	return err
}
