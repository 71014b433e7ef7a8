package value

import (
	"bytes"
	"encoding/json"
	"math"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

// payload is as long as many messages are: 200 bytes.
const payload = `{"device":"sensor-0042","ts":1708703790870,"temp":21.5,"humidity":48,"ok":true,` +
	`"pos":{"lat":52.52,"lon":13.405},"tags":["hall","north"],"fw":"1.12.3","rssi":-67,` +
	`"battery":{"mv":3012,"low":false}}`

func TestAPartOfADocumentIsFound(t *testing.T) {
	t.Parallel()
	v, err := Parse(payload)
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"device": `"sensor-0042"`, "temp": "21.5", "pos.lon": "13.405", "battery.low": "false",
		"pos": `{"lat":52.52,"lon":13.405}`, "tags": `["hall","north"]`, "missing": "null",
		"device.x": "null",
	} {
		part := v
		for key := range strings.SplitSeq(path, ".") {
			part = part.Get(key)
		}
		if got, err := part.AppendJSON(nil); err != nil || string(got) != want {
			t.Errorf("%s: %s, %v; want %s", path, got, err, want)
		}
	}
	if got := v.Get("tags").Index(1).Text(); got != "north" {
		t.Errorf("the second tag: %q", got)
	}
	if got := v.Get("tags").Index(2).Kind(); got != Undefined {
		t.Errorf("after the last tag: %v", got)
	}
}

func TestWhatIsNotJSONIsRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"":                                 "it is empty",
		"x":                                "byte 1: expected a value",
		"01":                               "byte 1: a number must not begin with 0",
		"1.":                               "byte 3: expected a digit",
		"NaN":                              "byte 1: expected a value",
		`{"a":1`:                           "byte 7: expected a comma or }",
		`{"a" 1}`:                          "byte 6: expected a colon",
		`{a:1}`:                            "byte 2: expected a key in double quotes",
		`[1,]`:                             "byte 4: expected a value",
		`[1] 2`:                            "byte 5: expected the end",
		"\"a\nb\"":                         "byte 3: a control character must be escaped",
		`"\x"`:                             "byte 2: JSON does not know this escape",
		"\"\xff\"":                         "byte 2: it is not UTF-8",
		strings.Repeat("[", MaxDepth+1):    "byte 129: it is nested too deeply",
		strings.Repeat(" ", MaxDocument+1): "byte 1: it is longer than 1 MiB",
	} {
		if _, err := Parse(text); err == nil || err.Error() != want {
			t.Errorf("%.20q: %v, want %s", text, err, want)
		}
	}
}

func TestTheLastOfTwoEqualKeysCounts(t *testing.T) {
	t.Parallel()
	v, err := Parse(`{"a":1,"b":2,"a":3}`)
	if err != nil || v.Get("a").Int() != 3 {
		t.Errorf("%v, %v", v.Get("a").Int(), err)
	}
}

func TestNumbersOfAFlowStayNumbers(t *testing.T) {
	t.Parallel()
	for want, f := range map[string]float64{
		"3.0": 3, "0.1": 0.1, "-2.5": -2.5, "1e-07": 1e-7, "1e+21": 1e21, "100000.0": 1e5,
		"9223372036854776000.0": 1 << 63,
	} {
		if got := string(AppendFloat(nil, f)); got != want {
			t.Errorf("%v: %s, want %s", f, got, want)
		}
	}
	if v := OfFloat(math.Inf(1)); v.Kind() != Undefined {
		t.Errorf("infinity is %v", v.Kind())
	}
}

func TestValuesAreEqualByWhatTheyContain(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		a, b string
		want bool
	}{
		{"1", "1.0", true},
		{"1", `"1"`, false},
		{"null", "false", false},
		{"[1,2]", "[1, 2]", true},
		{"[1,2]", "[2,1]", false},
		{"[1]", "[1,1]", false},
		{`{"a":1,"b":[{}]}`, `{"b":[{}],"a":1}`, true},
		{`{"a":1}`, `{"b":1}`, false},
		{`"\u0041"`, `"A"`, true},
	} {
		a, err := Parse(c.a)
		b, err2 := Parse(c.b)
		if err != nil || err2 != nil || Equal(a, b) != c.want {
			t.Errorf("%s and %s: %v, want %v", c.a, c.b, !c.want, c.want)
		}
	}
}

func TestABuilderPutsMembersInTheirPlaces(t *testing.T) {
	t.Parallel()
	var b Builder
	b.Put([]string{"a", "b"}, OfInt(1))
	b.Put([]string{"a", "c"}, OfInt(2))
	b.Set("text", OfText(`{"x":1}`))
	b.Put([]string{"text", "y"}, OfInt(2))
	b.Set("none", Value{})
	got, err := b.Object().AppendJSON(nil)
	const want = `{"a":{"b":1,"c":2},"text":{"x":1,"y":2}}`
	if err != nil || string(got) != want {
		t.Errorf("%s, %v; want %s", got, err, want)
	}
}

// A statement can name a large value many times.
func TestAnOutputThatIsTooLongIsRefused(t *testing.T) {
	t.Parallel()
	long := OfText(strings.Repeat("x", MaxOutput/4))
	if _, err := OfArray([]Value{long, long, long, long}).AppendJSON(nil); err != ErrOutput {
		t.Errorf("error %v", err)
	}
}

func TestADocumentUsesItsMemoryAgain(t *testing.T) {
	var d Document
	d.Parse(payload)
	if n := testing.AllocsPerRun(100, func() {
		if !d.Parse(payload) || d.Root().Get("pos").Get("lat").Float() != 52.52 {
			t.Error("the value is not there")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// FuzzDocument compares the parser with that of the standard library.
func FuzzDocument(f *testing.F) {
	for _, seed := range []string{
		payload, `[1, -0, 0.5e-3, "\u00e9\n", {"a" : null}]`, `{"a":{"a":[]},"a":1}`, `-`, `"\ud800"`,
		`1e999`, "\x00", `[[[[`, `{"":""}`, `["a long text with żółć in it"]`, "[\"a long \xc5 text\"]",
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		v, err := Parse(text)
		if valid := json.Valid([]byte(text)) && utf8.ValidString(text); valid != (err == nil) {
			if valid && strings.Contains(err.Error(), "too deeply") {
				return
			}
			t.Fatalf("valid: %v, error %v", valid, err)
		}
		if err != nil {
			return
		}
		var want bytes.Buffer
		if err := json.Compact(&want, []byte(text)); err != nil {
			t.Fatal(err)
		}
		got, err := v.AppendJSON(nil)
		whole := v.Kind() == Array || v.Kind() == Object // a single text is written anew
		if err != nil || whole && string(got) != want.String() {
			t.Fatalf("%s, %v; want %s", got, err, want.String())
		}
		got, err = rebuilt(v).AppendJSON(nil)
		if err != nil || !reflect.DeepEqual(decode(t, got), decode(t, []byte(text))) {
			t.Fatalf("put together: %s, %v", got, err)
		}
		if !Equal(v, rebuilt(v)) {
			t.Fatal("a value is not equal to the same one that was put together")
		}
	})
}

// FuzzShortDecimal compares the short way to a number with that of the standard library.
func FuzzShortDecimal(f *testing.F) {
	f.Add(int64(215), uint8(1))
	f.Add(int64(-3), uint8(11))
	f.Add(int64(99999999999999), uint8(7))
	f.Fuzz(func(t *testing.T, digits int64, places uint8) {
		n := int(places % 16)
		text := strconv.FormatFloat(float64(digits)/math.Pow10(n), 'f', n, 64)
		want, err := strconv.ParseFloat(text, 64)
		if got := OfDigits(text, false).Float(); err != nil || got != want {
			t.Errorf("%s: got %v, want %v, %v", text, got, want, err)
		}
	})
}

// rebuilt returns the same value, put together from its parts.
func rebuilt(v Value) Value {
	switch v.Kind() {
	case Array:
		items := v.List()
		for i := range items {
			items[i] = rebuilt(items[i])
		}
		return OfArray(items)
	case Object:
		var b Builder
		for key, member := range v.Members() {
			b.Set(key, rebuilt(member))
		}
		return b.Object()
	default:
		return v
	}
}

func decode(t *testing.T, text []byte) (v any) {
	t.Helper()
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return v
}

func BenchmarkParse(b *testing.B) {
	b.ReportAllocs()
	var d Document
	for b.Loop() {
		d.Parse(payload)
	}
}
