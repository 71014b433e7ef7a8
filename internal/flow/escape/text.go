package escape

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"regexp"
	"strings"
)

// quotes returns the step of a syntax with strings, in which a backslash escapes. The place in a
// string is its quotation mark.
func quotes(marks string) func(place, byte) place {
	return func(at place, c byte) place {
		switch {
		case at&escaped != 0:
			return at &^ escaped
		case at == 0 && in(marks, c):
			return place(c)
		case at != 0 && c == '\\':
			return at | escaped
		case at == place(c):
			return 0
		}
		return at
	}
}

// JSON is one or more values of JSON.
var JSON = &Syntax{step: quotes(`"`), put: putJSON}

var beginsAsJSON = regexp.MustCompile(`^[\s\[]*\{\s*"`)

// Guess returns JSON for the outline of a template that looks like it, and otherwise nil.
func Guess(outline string) *Syntax {
	if beginsAsJSON.MatchString(outline) ||
		strings.ContainsAny(outline, `",`) && json.Valid([]byte(outline)) {
		return JSON
	}
	return nil
}

func putJSON(dst []byte, v value) ([]byte, error) {
	if v.at != 0 {
		for _, c := range []byte(v.text) {
			switch i := strings.IndexByte("\"\\\n\r\t", c); {
			case i >= 0:
				dst = append(dst, '\\', `"\nrt`[i])
			case c < ' ':
				dst = hex.AppendEncode(append(dst, `\u00`...), []byte{c})
			default:
				dst = append(dst, c)
			}
		}
		return dst, nil
	}
	if strings.ContainsAny(v.text, "\"{}[],\n\r") && !v.isJSON() {
		return nil, v.refuse("outside of the quotation marks of JSON")
	}
	return append(dst, v.text...), nil
}

// isJSON reports whether a value is one value of JSON, or else what the template leaves open: all
// items of an array, or members of an object.
func (v value) isJSON() bool {
	before, after := bytes.TrimSpace(v.before), strings.TrimSpace(v.After)
	switch {
	case json.Valid([]byte(v.text)):
		return true
	case bytes.HasSuffix(before, []byte("[")) && strings.HasPrefix(after, "]"):
		return json.Valid([]byte("[" + v.text + "]"))
	}
	return !bytes.HasSuffix(before, []byte(":")) && json.Valid([]byte("{"+v.text+"}"))
}

// Code is a text in Lua, or rows in the format Values of ClickHouse. Outside of its strings a value
// must be a number, a word or an array of numbers.
var Code = &Syntax{step: quotes(`"'`), put: func(dst []byte, v value) ([]byte, error) {
	if v.at != 0 {
		return append(dst, inCode.Replace(v.text)...), nil
	}
	if !literal.MatchString(v.text) {
		return nil, v.refuse("outside of quotation marks")
	}
	return append(dst, v.text...), nil
}}

var (
	inCode  = strings.NewReplacer(`\`, `\\`, `'`, `\'`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
	literal = regexp.MustCompile(`^(-?\d+(\.\d+)?([eE][-+]?\d+)?|\w*|\[(-?[\d.]+,?)*\])$`)
)

// CSV is rows of cells, as in RFC 4180. The first comma, semicolon or tab of the template says
// what divides them.
var CSV = &Syntax{
	step: func(at place, c byte) place {
		if c == '"' {
			return at ^ 1
		}
		return at
	},
	put: func(dst []byte, v value) ([]byte, error) {
		dividers := ",\r\n"
		if i := strings.IndexAny(v.Outline, ",;\t"); i >= 0 {
			dividers = v.Outline[i:i+1] + "\r\n"
		}
		doubled := strings.ReplaceAll(v.text, `"`, `""`)
		// ClickHouse may take ' for a quotation mark, too
		plain := !strings.ContainsAny(v.text, dividers+`"`) && !strings.HasPrefix(v.text, "'")
		switch {
		case v.at != 0 || plain:
			return append(dst, doubled...), nil
		case (len(v.before) == 0 || v.follows(dividers)) &&
			(v.After == "" || in(dividers, v.After[0])):
			return append(dst, `"`+doubled+`"`...), nil
		}
		return nil, v.refuse("in a part of a cell without quotation marks")
	},
}

// TSV is rows of cells between tabs, with the escapes of ClickHouse and PostgreSQL.
var TSV = replacing(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

var xml = replacing("&", "&amp;", "<", "&lt;", ">", "&gt;", `"`, "&quot;", "'", "&apos;")

func replacing(oldAndNew ...string) *Syntax {
	r := strings.NewReplacer(oldAndNew...)
	return &Syntax{put: func(dst []byte, v value) ([]byte, error) {
		return append(dst, r.Replace(v.text)...), nil
	}}
}
