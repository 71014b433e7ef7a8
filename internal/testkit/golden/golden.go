// Package golden holds stored and exchanged formats to their golden files in testdata. Only tests
// use it.
//
// A golden file has the version in its name, and never changes. For a new version, a test writes
// the missing file and fails once. The file then belongs into the commit.
package golden

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store/wire"
)

// Read returns a golden file. If it is missing, it is written with now, and the test fails.
func Read(t *testing.T, name string, now []byte) []byte {
	t.Helper()
	path := filepath.Join("testdata", name)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.Join(err, os.MkdirAll("testdata", 0o755), os.WriteFile(path, now, 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// Lines returns the lines of the golden file for the newest level of a cluster. It checks that now
// has all lines of the earlier levels.
func Lines(t *testing.T, name string, now []string) []string {
	t.Helper()
	for level := 1; level < wire.Newest(); level++ {
		// Only what is stored has files below clusterlevel.Oldest, and a name may begin later.
		data, _ := os.ReadFile(fmt.Sprintf("testdata/%s-level%d.txt", name, level))
		for line := range strings.Lines(string(data)) {
			if line = strings.TrimSuffix(line, "\n"); !slices.Contains(now, line) {
				t.Errorf("gone from level %d: %s", level, line)
			}
		}
	}
	data := Read(t, fmt.Sprintf("%s-level%d.txt", name, wire.Newest()),
		[]byte(strings.Join(now, "\n")+"\n"))
	return strings.Split(strings.TrimSuffix(string(data), "\n"), "\n")
}

// Level checks that nodes send exactly what they have sent at this level of a cluster. Each line
// describes one thing that they send.
func Level(t *testing.T, name string, now []string) {
	t.Helper()
	was := Lines(t, name, now)
	for _, line := range slices.Concat(was, now) {
		if isOld := slices.Contains(was, line); isOld != slices.Contains(now, line) {
			t.Errorf("%s: %s\nA change in what nodes send needs a new level: see wire.Newest.",
				map[bool]string{true: "gone", false: "new"}[isOld], line)
		}
	}
}

// Document checks a JSON format against the golden files NAME-VERSION.json of all its versions.
// rewrite decodes a text, and encodes it as this version would store it.
func Document(t *testing.T, name string, v format.Version, rewrite func([]byte) ([]byte, error)) {
	t.Helper()
	var text, now []byte
	for version := 1; version <= int(v); version++ {
		text = Read(t, fmt.Sprintf("%s-%d.json", name, version), now)
		var err error
		if now, err = rewrite(text); err != nil {
			t.Fatalf("version %d: %v", version, err)
		}
	}
	if got, want := decode(t, now), decode(t, text); !reflect.DeepEqual(got, want) {
		t.Errorf("it is written as\n%s\nwant\n%s", now, text)
	}
	_, err := rewrite(fmt.Appendf(nil, `{"version":%d}`, v+1))
	if !errors.Is(err, format.ErrNewer) ||
		!strings.Contains(err.Error(), fmt.Sprint("version ", v+1)) {
		t.Errorf("a later version: %v", err)
	}
	_, err = rewrite(text[:len(text)/2])
	if err == nil || !strings.Contains(err.Error(), "cut short") {
		t.Errorf("half of it: %v", err)
	}
}

// decode decodes JSON without the version 1, which the first release has not written.
func decode(t *testing.T, text []byte) (value any) {
	t.Helper()
	var compact bytes.Buffer
	err := json.Compact(&compact, text)
	if err == nil {
		text = bytes.ReplaceAll(compact.Bytes(), []byte(`{"version":1,`), []byte("{"))
		err = json.Unmarshal(text, &value)
	}
	if err != nil {
		t.Fatal(err)
	}
	return value
}

// Shape returns a line for each field in the JSON of a type, with its path and its kind.
func Shape(path string, of reflect.Type) []string { return shape(path, of, nil) }

func shape(path string, of reflect.Type, above []reflect.Type) (lines []string) {
	pointer := reflect.PointerTo(of)
	switch kind := of.Kind(); {
	case slices.Contains(above, of):
		return []string{path + " recursive"}
	case of == reflect.TypeFor[json.RawMessage](): // It is an alias of a type with another name.
		return []string{path + " RawMessage"}
	case pointer.Implements(reflect.TypeFor[json.Marshaler]()),
		pointer.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return []string{path + " " + of.Name()}
	case kind == reflect.Pointer:
		return shape(path, of.Elem(), above)
	case kind == reflect.Slice, kind == reflect.Array, kind == reflect.Map:
		return shape(path+"[]", of.Elem(), above)
	case kind != reflect.Struct:
		return []string{path + " " + kind.String()}
	}
	for f := range of.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		at := path
		switch {
		case name == "-" || !f.IsExported() && !f.Anonymous:
			continue
		case name != "":
			at += "." + name
		case !f.Anonymous:
			at += "." + f.Name
		}
		if strings.Contains(options, "string") {
			at += " quoted"
		}
		lines = append(lines, shape(at, f.Type, append(above, of))...)
	}
	return lines
}
