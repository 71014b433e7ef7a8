package sql

import (
	"errors"
	"slices"
	"strings"
	"unicode"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// MySQL's errors for a text that it cannot convert to a column's character set: three forms of
// "Illegal mix of collations", and "Conversion from collation".
var mysqlCharset = []uint16{1267, 1270, 1271, 3988}

// isUnstorable reports whether a query has failed because a parameter does not fit the type or the
// character set of its column. No row has such a value, and the database works.
func isUnstorable(err error, s *statement, c *broker.Client) bool {
	my, isMySQL := errors.AsType[*mysql.MySQLError](err)
	pg, isPostgres := errors.AsType[*pgconn.PgError](err)
	if isPostgres && strings.HasPrefix(pg.Code, "22") && strings.Contains(pg.Where, "parameter $") {
		return true // a data exception while it has bound the parameter
	}
	if isMySQL && slices.Contains(mysqlCharset, my.Number) ||
		isPostgres && pg.Code == "22P05" { // untranslatable_character
		return slices.ContainsFunc([]byte(s.letters), func(letter byte) bool {
			return strings.ContainsFunc(auth.ValueOf(letter, c, nil),
				func(r rune) bool { return r > unicode.MaxASCII })
		})
	}
	return false
}
