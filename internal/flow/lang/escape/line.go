package escape

import (
	"strings"
	"unicode"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// Line is the line protocol of InfluxDB:
//
//	measurement,tag=value field=1,other="text" timestamp
var Line = &Syntax{step: stepLine, put: putLine}

// The places in a line.
const (
	lineStart place = iota
	measurement
	tagKey
	tagValue
	fieldKey
	fieldValue
	fieldText
	timestamp
)

func stepLine(at place, c byte) place {
	switch {
	case at&escaped != 0:
		return at &^ escaped
	case c == '\\':
		return max(at, measurement) | escaped
	case c == '"' && at == fieldValue:
		return fieldText
	case c == '"' && at == fieldText:
		return fieldValue
	case at == fieldText:
		return at
	case c == '\n', at == lineStart && in(" \t", c):
		return lineStart
	case c == ',' && at <= tagValue:
		return tagKey
	case c == ',' && at == fieldValue, c == ' ' && at <= tagValue:
		return fieldKey
	case c == '=' && (at == tagKey || at == fieldKey):
		return at + 1
	case c == ' ' && at == fieldValue:
		return timestamp
	}
	return max(at, measurement)
}

func putLine(dst []byte, v value) ([]byte, error) {
	switch {
	case strings.Contains(v.text, "\n"):
		return nil, v.refuse("in a line, because it has a line break")
	case v.at == lineStart && strings.HasPrefix(strings.TrimLeft(v.text, "\t\x00"), "#"):
		return nil, v.refuse("at the start of a line, which it would make a comment")
	case v.at == fieldText:
		return appendFieldText(dst, v.text), nil
	case v.at == fieldValue, v.at == timestamp:
		syntax := strings.ContainsAny(v.text, `, "\=`) ||
			strings.ContainsFunc(v.text, unicode.IsControl)
		whole := v.follows("=") && (v.After == "" || in(", \r\n", v.After[0]))
		if syntax && (!whole || !quoted.MatchString(v.text)) {
			return nil, v.refuse("in a field or a timestamp without quotation marks")
		}
		return append(dst, v.text...), nil
	case v.isPartOfLine():
		return append(dst, v.text...), nil
	case v.at <= measurement && strings.Contains(v.text, `\=`),
		v.at <= measurement && strings.Contains(v.text, `\"`),
		v.at == lineStart && strings.IndexAny(v.text, "\t\x00") == 0:
		return nil, v.refuse("in a measurement, because the server would change it")
	case v.at == fieldKey && v.follows(" ") && strings.IndexAny(v.text, "\t\x00") == 0,
		v.at == fieldKey && v.follows(" ,") && v.text == "time" && strings.HasPrefix(v.After, "="):
		return nil, v.refuse("as the name of a field, because the server would change or drop it")
	}
	special := ", ="
	if v.at <= measurement {
		special = ", "
	}
	for i, c := range []byte(v.text) {
		// the servers do not agree on what two backslashes are
		if c == '\\' && (i == len(v.text)-1 || in(special, v.text[i+1])) ||
			c == '"' && v.at == fieldKey {
			return nil, v.refuse("in a measurement, a tag or the name of a field")
		}
		if in(special, c) {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return dst, nil
}

var quoted = lazyregexp.New(`^"([^"\\]|\\.)*"$`)

// isPartOfLine reports whether a value is whole tags, whole fields or a line without its timestamp,
// and the template is no line without that.
func (v value) isPartOfLine() bool {
	end := v.at
	for _, c := range []byte(v.text) {
		end = stepLine(end, c)
	}
	if v.at == lineStart {
		return v.next("=\n") != '=' && end == fieldValue
	}
	return (v.at == tagKey || v.at == fieldKey) && v.next("=, \n") != '=' && end == v.at+1
}

// appendFieldText leaves a backslash alone where it cannot be taken for an escape.
func appendFieldText(dst []byte, text string) []byte {
	for i, c := range []byte(text) {
		if c == '"' || c == '\\' &&
			(i == len(text)-1 || in(`"\`, text[i+1]) || i > 0 && text[i-1] == '\\') {
			dst = append(dst, '\\')
		}
		dst = append(dst, c)
	}
	return dst
}
