package sql

import (
	"context"
	"encoding/hex"
	"slices"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/uniomq/unio/internal/flow/sink"
)

// pipeline sends records in one exchange with PostgreSQL, which makes one transaction of it.
func (a *action) pipeline(ctx context.Context, conn *pgx.Conn, all []sink.Record) error {
	binary, err := a.describe(ctx, conn)
	if err != nil {
		return err // somebody may make the table
	}
	var b pgx.Batch
	for _, r := range all {
		values := slices.Clone(r.([]any))
		for i, v := range values {
			if text, ok := v.(string); ok && i < len(binary) && binary[i] {
				values[i] = `\x` + hex.EncodeToString([]byte(text))
			}
		}
		b.Queue(a.text, values...)
	}
	return classify(conn.SendBatch(ctx, &b).Close())
}

// firstUserOID is the first OID that PostgreSQL gives to what users create.
const firstUserOID = 16384

// describe returns which parameters of the statement are bytea. The server would look for escapes
// in their text.
func (a *action) describe(ctx context.Context, conn *pgx.Conn) ([]bool, error) {
	if known := a.binary.Load(); known != nil {
		return *known, nil
	}
	s, err := conn.PgConn().Prepare(ctx, "", a.text, nil) // without a name, for PgBouncer
	if err != nil {
		return nil, err
	}
	binary := make([]bool, len(s.ParamOIDs))
	for i, oid := range s.ParamOIDs {
		if binary[i] = oid == pgtype.ByteaOID; oid < firstUserOID {
			continue
		}
		const domain = "SELECT EXISTS (SELECT 1 FROM pg_type " +
			"WHERE oid = $1 AND typsend::text = 'byteasend')"
		if err := conn.QueryRow(ctx, domain, oid).Scan(&binary[i]); err != nil {
			return nil, err
		}
	}
	a.binary.Store(&binary)
	return binary, nil
}
