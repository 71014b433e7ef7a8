package flowfile

import (
	"errors"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/BurntSushi/toml"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/files"
)

// table is a table whose keys a connector or an action knows.
type table struct {
	r         *reader
	name      string // as in lines
	statement *lang.Statement
	options   toml.Primitive
	known     map[string]bool // keys that somebody has decoded
	births    bool            // a template decodes Sparkplug
	shadows   bool            // a template reads a shadow
	fields    []string        // all fields that a result has; nil: not known
	free      bool            // all keys are allowed, because nobody knows them
}

var _ sink.Table = (*table)(nil)

func (r *reader) table(name string, s *lang.Statement, options toml.Primitive) *table {
	if r.tables == nil {
		r.tables = make(map[string]bool)
	}
	r.tables[tableNumber.ReplaceAllString(name, "")] = true
	return &table{r: r, name: name, statement: s, options: options, known: make(map[string]bool)}
}

// Decode implements sink.Table.
func (t *table) Decode(to any) bool {
	for _, key := range keysOf(reflect.TypeOf(to).Elem()) {
		t.known[key] = true
	}
	if err := t.r.meta.PrimitiveDecode(t.options, to); err != nil {
		m := syntaxMistake(t.r.name, err)
		t.Wrong(strings.TrimPrefix(m.Option, t.name+"."), "%s", m.Msg)
		t.free = true
		return false
	}
	return true
}

// keysOf returns the keys of a struct, with those of the structs in it that have no name.
func keysOf(s reflect.Type) (keys []string) {
	for f := range s.Fields() {
		if f.Anonymous {
			keys = append(keys, keysOf(f.Type)...)
		} else if key, _, _ := strings.Cut(f.Tag.Get("toml"), ","); key != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// end reports the keys that nobody knows.
func (t *table) end() {
	if t.free {
		return
	}
	var all map[string]any
	if err := t.r.meta.PrimitiveDecode(t.options, &all); err != nil {
		t.Wrong("", "%v", err)
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		if !t.known[key] {
			t.Wrong(key, "this is not known here; expected %s", strings.Join(
				slices.Sorted(maps.Keys(t.known)), ", "))
		}
	}
}

// Wrong implements sink.Table.
func (t *table) Wrong(key, format string, a ...any) {
	t.r.wrong(t.r.lines.of(t.name+"."+key), key, format, a...)
}

// Template implements sink.Table.
func (t *table) Template(key, text string) *lang.Template {
	if t.statement == nil {
		return nil // the statement has a mistake
	}
	template, err := t.r.quota.ParseTemplate(t.statement, text)
	if err != nil {
		t.r.wrongText(t.name+"."+key, err)
		return nil
	}
	for _, name := range template.ResultNames() {
		if t.fields != nil && !slices.Contains(t.fields, name) {
			t.Wrong(key, "there is no field %.60s: expected one of %s", name,
				strings.Join(t.fields, ", "))
		}
	}
	t.births, t.shadows = t.births || template.NeedsBirths(), t.shadows || template.NeedsShadows()
	return template
}

// Text implements sink.Table.
func (t *table) Text(key string) string {
	var all map[string]any
	_ = t.r.meta.PrimitiveDecode(t.options, &all) // end reports it
	text, ok := all[key].(string)
	if !ok && all[key] != nil && !t.known[key] {
		t.Wrong(key, "expected a text")
	}
	t.known[key] = true
	return text
}

// Reach implements sink.Table.
func (t *table) Reach() sink.Reach { return t.r.reach }

// Uses implements sink.Table.
func (t *table) Uses(key, path string) bool {
	if path == "" {
		return true
	}
	if t.r.reach.Confined {
		t.Wrong(key, sink.NoFiles)
		return false
	}
	// A library may read the file later. One that is missing may be there by then.
	if err := files.Check(path, files.MaxText); errors.Is(err, files.ErrRefused) {
		t.Wrong(key, "%v", err)
		return false
	}
	t.r.file.Uses = append(t.r.file.Uses, path)
	return true
}

// Secret implements sink.Table.
func (t *table) Secret(key string) (secret string) {
	if t.r.reach.Confined {
		secret = t.Text(key)
	} else if path, name := t.Text(key+"_file"), t.Text(key+"_env"); path != "" {
		if !t.Uses(key+"_file", path) {
			return ""
		}
		text, err := files.Read(path, files.MaxSecret)
		if err != nil {
			t.Wrong(key+"_file", "%v", err)
		}
		secret = strings.TrimSuffix(strings.TrimSuffix(string(text), "\n"), "\r")
	} else if secret = os.Getenv(name); name != "" && secret == "" {
		t.Wrong(key+"_env", "the environment has no variable %s", name)
	}
	t.Hide(secret)
	return secret
}

// Hide implements sink.Table.
func (t *table) Hide(secret string) {
	if secret != "" {
		t.r.file.Secrets = append(t.r.file.Secrets, secret)
	}
}

// checkName checks a name that becomes a part of a client id and of a topic.
func (t *table) checkName(key, name string) {
	if strings.ContainsAny(name, "/+#\x00") {
		t.Wrong(key, "expected a name without the characters / + #")
	}
}

// types lists the types of connectors.
func (r *reader) types() string {
	all := slices.DeleteFunc(slices.Sorted(maps.Keys(r.kinds)), func(s string) bool {
		return s == Publish
	})
	return strings.Join(all, ", ")
}
