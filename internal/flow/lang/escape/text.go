package escape

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"strings"
	"unicode"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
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

// A digit in these may be a Mark.
var (
	beginsAsJSON = lazyregexp.New(
		`^[\s\[]*\{(\s*"|\s*1\s*[:,](?s:.*)[}\]]\s*$|\s*1\s*}[\s\]]*$)`)
	hasJSON = lazyregexp.New(`[{\[][\s\d:,{\[]*"`)
)

// Guess returns a syntax for the outline of a template that looks like JSON, or has some in it.
// Otherwise it returns nil.
func Guess(outline string) *Syntax {
	switch {
	case beginsAsJSON.MatchString(outline),
		strings.ContainsAny(outline, `",[`) && json.Valid([]byte(outline)):
		return JSON
	case hasJSON.MatchString(outline):
		return withJSON
	}
	return nil
}

// withJSON is a text with JSON in it. The values around that stay as they are.
var withJSON = &Syntax{put: func(dst []byte, v value) ([]byte, error) {
	text, _, err := v.inJSON(v.lead(), v.After)
	return append(dst, text...), err
}}

// inJSON returns the value escaped for JSON, if the outline before it has left some open.
func (v value) inJSON(lead, after string) (text string, inside bool, err error) {
	at, depth := place(0), 0
	for i := 0; i < len(lead); i++ {
		if depth == 0 {
			if !strings.ContainsAny(lead[i:], "{[") {
				break
			}
			start := hasJSON.FindStringIndex(lead[i:] + Mark + after)
			if start == nil || i+start[0] >= len(lead) {
				break
			}
			i += start[0]
		}
		if at = JSON.step(at, lead[i]); at == 0 && in("{[", lead[i]) {
			depth++
		} else if at == 0 && in("}]", lead[i]) {
			depth--
		}
	}
	if depth == 0 {
		return v.text, false, nil
	}
	v.at, v.before, v.After = at&^escaped, []byte(lead), after
	out, err := putJSON(nil, v)
	if err == nil && at&escaped != 0 && string(out) != v.text {
		err = v.refuse("after a backslash")
	}
	return string(out), true, err
}

// IsInJSON reports whether the outline has left some JSON open before the placeholder.
func (s Slot) IsInJSON() bool {
	_, inside, _ := value{Slot: s}.inJSON(s.lead(), s.After) // An empty value has no error.
	return inside
}

// IsWholeString reports whether a placeholder in JSON is all of a string that is not a key.
func (s Slot) IsWholeString() bool {
	const blanks = " \t\r\n"
	before, isOpened := strings.CutSuffix(s.lead(), `"`)
	after, isClosed := strings.CutPrefix(s.After, `"`)
	before, after = strings.TrimRight(before, blanks), strings.TrimLeft(after, blanks)
	return isOpened && isClosed && before != "" && in(":,[", before[len(before)-1]) &&
		after != "" && in(",]}", after[0])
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
	literal = lazyregexp.New(`^(-?\d+(\.\d+)?([eE][-+]?\d+)?|\w*|\[(-?[\d.]+,?)*\])$`)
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
		first := len(v.before) == 0 || v.follows(dividers)
		last := v.After == "" || in(dividers, v.After[0])
		const blanks = " \t\ufeff" // readers may trim them at the ends of a cell
		padded := first && strings.TrimLeft(v.text, blanks) != v.text ||
			last && strings.TrimRight(v.text, blanks) != v.text
		switch {
		case v.at != 0, plain && !padded:
			return append(dst, doubled...), nil
		case first && last:
			return append(dst, `"`+doubled+`"`...), nil
		}
		return nil, v.refuse("in a part of a cell without quotation marks")
	},
}

// TSV is rows of cells between tabs, with the escapes of ClickHouse and PostgreSQL.
var TSV = &Syntax{put: func(dst []byte, v value) ([]byte, error) {
	return append(dst, inTSV.Replace(v.text)...), nil
}}

var inTSV = strings.NewReplacer(`\`, `\\`, "\t", `\t`, "\n", `\n`, "\r", `\r`)

// TSKV is TSV whose cells are name=value.
var TSKV = &Syntax{put: func(dst []byte, v value) ([]byte, error) {
	text, lead := inTSV.Replace(v.text), v.lead()
	if !strings.Contains(lead[strings.LastIndexAny(lead, "\t\n")+1:], "=") {
		text = strings.ReplaceAll(text, "=", `\=`)
	}
	return append(dst, text...), nil
}}

// Rows without escapes. JSON in them still has its own.
var (
	// Lines has a row in each line.
	Lines = refusing(func(_ value, c rune) bool { return c == '\n' || c == '\r' })
	// RawTSV also has tabs between cells.
	RawTSV = refusing(func(_ value, c rune) bool { return strings.ContainsRune("\t\n\r", c) })
	// Unknown is any other format. What stands next to a placeholder may divide its cells.
	Unknown = refusing(func(v value, c rune) bool {
		if unicode.IsLetter(c) || unicode.IsDigit(c) || strings.ContainsRune("._-", c) {
			return false
		}
		return c < ' ' || strings.ContainsRune(`\"',;|`, c) ||
			strings.HasSuffix(v.lead(), string(c)) || strings.HasPrefix(v.After, string(c))
	})
)

func refusing(isSyntax func(v value, c rune) bool) *Syntax {
	return &Syntax{put: func(dst []byte, v value) ([]byte, error) {
		text, inside, err := v.inJSON(v.lead(), v.After)
		if err == nil && strings.ContainsFunc(text, func(c rune) bool {
			return (!inside || c < ' ') && isSyntax(v, c)
		}) {
			err = v.refuse("in this format, for which no escape is known")
		}
		return append(dst, text...), err
	}}
}
