package plainjson_test

import (
	"encoding/json"
	"reflect"
	"testing"
	"unicode/utf8"

	"github.com/uniomq/unio/internal/lib/plainjson"
)

func TestMarshalWritesOnlyTheEscapesThatJSONNeeds(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		value any
		want  string
	}{
		{"a?b=1&c=<2>\u2028\u2029", "\"a?b=1&c=<2>\u2028\u2029\""},
		{"\"\\\n\x01", `"\"\\\n\u0001"`},
		{`\u0026`, `"\\u0026"`},
		{json.RawMessage(`{"\u0026": "&\/\u00E4\ud83d\ude00"}`), `{"&":"&/ä😀"}`},
		{json.RawMessage(`"\\\u0026\\/"`), `"\\&\\/"`},
		{json.RawMessage(`"\u0022\u005c\u001f\ud83d\u0026"`), `"\u0022\u005c\u001f\ud83d&"`},
	} {
		if got, err := plainjson.Marshal(c.value); string(got) != c.want || err != nil {
			t.Errorf("got %s and %v, want %s", got, err, c.want)
		}
	}
}

func FuzzUnescape(f *testing.F) {
	f.Add(`{"a\u0026":["\\u0026\ud83d\ude00\ud83d\/"]}`)
	f.Fuzz(func(t *testing.T, text string) {
		unescaped := plainjson.Unescape([]byte(text))
		var want, got any
		if !utf8.ValidString(text) || json.Unmarshal([]byte(text), &want) != nil {
			return
		}
		if err := json.Unmarshal(unescaped, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("%s has become %s: %v", text, unescaped, err)
		}
	})
}
