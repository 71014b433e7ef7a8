package shadow

import (
	"encoding/json"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/things/iot"
)

type object = map[string]any

func plainMerge(old, patch any) any {
	changes, ok := patch.(object)
	if !ok {
		return patch
	}
	before, _ := old.(object)
	out := object{}
	maps.Copy(out, before)
	for name, change := range changes {
		out[name] = plainMerge(out[name], change)
		if change == nil {
			delete(out, name)
		}
	}
	return out
}

// plainDelta returns nil if there is none.
func plainDelta(desired, reported any) any {
	wanted, ok := desired.(object)
	if !ok && reflect.DeepEqual(desired, reported) {
		return nil
	} else if !ok {
		return desired
	}
	has, isObject := reported.(object)
	if !isObject {
		return desired
	}
	out := object{}
	for name := range wanted {
		if d := plainDelta(wanted[name], has[name]); d != nil {
			out[name] = d
		}
	}
	if len(out) == 0 {
		return nil
	}
	return out
}

// step applies an update to a stored document and to its model, and compares what get returns.
func step(t *testing.T, stored []byte, model object, payload []byte) ([]byte, object) {
	t.Helper()
	old, err := decode(stored)
	if err != nil {
		t.Fatal(err)
	}
	var d document
	r, err := parsePayload(payload)
	if err == nil {
		d, err = r.apply(&old, 7)
	}
	var in object
	if err != nil || json.Unmarshal(payload, &in) != nil {
		return stored, model
	}
	stored, _ = d.encode(0)
	d, err = decode(stored)
	if err != nil {
		t.Fatal(err)
	}
	model, _ = plainMerge(model, in["state"]).(object)
	maps.DeleteFunc(model, func(_ string, section any) bool { return len(section.(object)) == 0 })
	want := object{}
	maps.Copy(want, model)
	desired, _ := model["desired"].(object)
	reported, _ := model["reported"].(object)
	if delta := plainDelta(desired, reported); delta != nil {
		want["delta"] = delta
	}
	var got struct{ State object }
	text := r.finishResponse(d.beginGetResponse(), 0)
	if err := json.Unmarshal(text, &got); err != nil || !reflect.DeepEqual(got.State, want) {
		t.Fatalf("after %s: %v\ngot  %s\nwant %v", payload, err, text, want)
	}
	return stored, model
}

func randomJSON(r *rand.Rand, depth int) string {
	leaves := []string{
		"null", "1", "1.0", "2", `"a"`, `"\u0061"`, "true", "[1]", `[{"b":1,"a":2}]`,
		`[{"a":2,"b":1}]`, `"\"\n"`,
	}
	if depth == 0 || depth < 3 && r.IntN(2) == 0 {
		return leaves[r.IntN(len(leaves))]
	}
	var members []string
	for range r.IntN(4) {
		name := []string{`"a"`, `"\u0061"`, `"b"`, `"a b"`, `"ä"`}[r.IntN(5)]
		members = append(members, name+" : "+randomJSON(r, depth-1))
	}
	return "{ " + strings.Join(members, ", ") + " }"
}

func TestUpdatesMergeLikePlainMaps(t *testing.T) {
	t.Parallel()
	r := testenv.Random(t)
	var stored []byte
	var model object
	for i := range 3000 {
		section := []string{"desired", "reported"}[r.IntN(2)]
		stored, model = step(t, stored, model, []byte(`{"state":{"`+section+`":`+randomJSON(r, 3)+"}}"))
		if d, _ := decode(stored); d.version != int64(i+1) {
			t.Fatalf("update %d has made the version %d", i+1, d.version)
		}
	}
}

func FuzzUpdate(f *testing.F) {
	f.Add([]byte(`{"state":{"desired":{"a":{"b":[1,"x"]},"c":null}},"clientToken":"t"}`),
		[]byte(`{"state":{"reported":{"a":{"b":2}}},"version":1}`))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		if longNumber.Match(first) ||
			longNumber.Match(second) {
			return
		}
		stored, model := step(t, nil, nil, first)
		step(t, stored, model, second)
	})
}

// longNumber finds those that the model cannot tell apart, and a shadow can.
var longNumber = regexp.MustCompile(`\d{16}|-0`)

func TestWrongUpdatesHaveAWSsCodes(t *testing.T) {
	t.Parallel()
	nested := func(levels int) string {
		return `{"state":{"desired":` + strings.Repeat(`{"a":`, levels) + "1" +
			strings.Repeat("}", levels+2)
	}
	for payload, want := range map[string]int{
		nested(8): 0, nested(9): 400, nested(20_000): 413, "": 400, "{": 400, "[]": 400, "{}": 400,
		`{"state":1}`: 400, `{"state":{"delta":{}}}`: 400, `{"state":{"desired":[]}}`: 400,
		`{"state":{"desired":{"a":[null]}}}`: 400, `{"state":{},"version":"1"}`: 400,
		`{"state":{},"version":1}`: 409, `{"state":null,"version":0}`: 0, "\"\xff\"": 415,
		`{"state":{},"clientToken":"` + strings.Repeat("x", 65) + `"}`: 400,
	} {
		r, err := parsePayload([]byte(payload))
		if err == nil {
			_, err = r.apply(&document{state: emptyObject}, 1)
		}
		if (err == nil) != (want == 0) || err != nil && iot.ErrorOf(err).Kind.Status() != want {
			t.Errorf("%.80s: got %v, want %d", payload, err, want)
		}
	}
}
