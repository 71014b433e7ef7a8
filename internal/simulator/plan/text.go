package plan

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

// Duration is a time.Duration that is written like "1.5s".
type Duration time.Duration

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(time.Duration(d).String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	if err != nil {
		return fmt.Errorf("expected a time with a unit, such as 1.5s, and not %q", text)
	}
	*d = Duration(parsed)
	return nil
}

// Text returns the plan as JSON, with a line for each object, client and step.
func (p *Plan) Text() []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, "{\"seed\": %d, \"length\": %s,\n\"setup\": %s", p.Seed, line(p.Length),
		line(p.Setup))
	writeList(&b, "objects", p.Objects)
	writeList(&b, "clients", p.Clients)
	if len(p.Logins) > 0 {
		writeList(&b, "logins", p.Logins)
		writeList(&b, "login_changes", p.LoginChanges)
	}
	writeList(&b, "steps", p.Steps)
	b.WriteString("}\n")
	return b.Bytes()
}

func line(v any) []byte {
	text, _ := json.Marshal(v) // The types of a plan cannot fail.
	return text
}

func writeList[T any](w io.Writer, name string, items []T) {
	fmt.Fprintf(w, ",\n%q: [", name)
	separator := ""
	for _, item := range items {
		fmt.Fprintf(w, "%s\n  %s", separator, line(item))
		separator = ","
	}
	fmt.Fprint(w, "]")
}

// Parse reads what Text has written, or what somebody has made of it.
func Parse(text []byte) (*Plan, error) {
	p := new(Plan)
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(p); err != nil {
		return nil, fmt.Errorf("%sexpected a plan in JSON: %w", placeOf(err, text), err)
	}
	if rest := text[decoder.InputOffset():]; len(bytes.TrimSpace(rest)) > 0 {
		return nil, errors.New("expected nothing after the plan")
	}
	if err := p.validate(); err != nil {
		return nil, err
	}
	p.sortSteps()
	return p, nil
}

// placeOf returns "line N: " for an error of the decoder, or "" if it cannot tell. Some errors have
// no offset, but quote the text that is wrong.
func placeOf(err error, text []byte) string {
	offset := -1
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		offset = int(syntax.Offset)
	} else if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		offset = int(mismatch.Offset)
	} else if _, quoted, found := strings.Cut(err.Error(), `"`); found {
		offset = bytes.LastIndex(text, []byte(`"`+quoted))
	}
	if offset < 0 {
		return ""
	}
	return fmt.Sprintf("line %d: ", 1+bytes.Count(text[:offset], []byte("\n")))
}

func (p *Plan) sortSteps() {
	slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
}
