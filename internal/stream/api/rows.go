package api

import (
	"encoding/json"
	"strings"

	"github.com/uniomq/unio/internal/lib/plainjson"
)

// rows is the text of the result of a query with aggregates.
type rows struct {
	*lines
	columns []string // There are none after SELECT VALUE.
}

// newRows returns an empty text.
func newRows(format string, columns []string) *rows {
	return &rows{newLines(format, false, true), columns}
}

// add adds a row, whose values are JSON.
func (t *rows) add(values []string) {
	t.count++
	if t.csv == nil {
		t.buffer.WriteString(`{"result":` + t.objectOf(values) + "}\n")
		return
	}
	cells := make([]string, len(values))
	for i, text := range values {
		if strings.HasPrefix(text, `"`) {
			_ = json.Unmarshal([]byte(values[i]), &text) // It is a valid string.
		} else if text == "null" {
			text = ""
		}
		cells[i] = cell(text)
	}
	t.write(cells)
}

// writeHeader writes the names of the columns, if the text is CSV.
func (t *rows) writeHeader() {
	if t.csv == nil {
		return
	}
	var header []string
	for _, name := range t.columns {
		header = append(header, cell(name))
	}
	if header == nil {
		header = []string{"value"}
	}
	t.write(header)
}

// objectOf returns the JSON of a row, with its members in the order of the statement.
func (t *rows) objectOf(values []string) string {
	if t.columns == nil {
		return values[0]
	}
	members := make([]string, len(values))
	for i, text := range values {
		name, _ := plainjson.Marshal(t.columns[i]) // Each string can be encoded.
		members[i] = string(name) + ":" + text
	}
	return "{" + strings.Join(members, ",") + "}"
}
