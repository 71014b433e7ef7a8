package sql

import (
	"database/sql"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"
)

// elementsOf returns the elements of a value that is an array of PostgreSQL or of JSON, without
// those that are null or empty. JSON is known by its text, because SQLite and MariaDB have no type
// for it.
func elementsOf(column *sql.ColumnType, text string) (list []string, isArray bool, _ error) {
	var elements []pgtype.Text
	var items []json.RawMessage
	switch {
	case isPostgresArray(column.DatabaseTypeName(), text):
		err := pgtype.NewMap().Scan(pgtype.TextArrayOID, pgtype.TextFormatCode, []byte(text),
			(*pgtype.FlatArray[pgtype.Text])(&elements))
		if err != nil {
			return nil, true, fmt.Errorf("read the array in the column %s: %w", column.Name(), err)
		}
	case strings.HasPrefix(text, "[") && json.Unmarshal([]byte(text), &items) == nil:
		for _, item := range items {
			var element pgtype.Text
			if json.Unmarshal(item, &element.String) != nil {
				element.String = string(item) // It is no string, and stays as it is written.
			}
			elements = append(elements, element)
		}
	default:
		return nil, false, nil
	}
	for _, element := range elements {
		if element.String != "" {
			list = append(list, element.String)
		}
	}
	return list, true, nil
}

// isPostgresArray reports whether a value is an array of PostgreSQL. The names of its own array
// types begin with an underscore. For other types, such as an array of an enum, the driver has only
// a number, so the braces decide.
func isPostgresArray(typeName, text string) bool {
	if _, err := strconv.ParseUint(typeName, 10, 32); err == nil {
		return strings.HasSuffix(text, "}")
	}
	return strings.HasPrefix(typeName, "_") && text != ""
}
