package function_test

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/lang/function"
	"github.com/uniomq/unio/internal/flow/lang/schema"
	"github.com/uniomq/unio/internal/flow/lang/syntax"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/mqtt"
)

// message returns the message that the examples are about. The manual describes it.
func message() *lang.Message {
	var p mqtt.Properties
	p.SetContentType("application/json")
	p.AddUser("site", "north")
	return &lang.Message{
		ID: "0005E27C1D24E44F", Topic: "plant/line1/temp", Payload: []byte(`{"temp":21.5}`), QoS: 1,
		ClientID: "sensor-7", Username: "ann", Peer: netip.MustParseAddr("192.0.2.7"),
		Properties: p.AppendForwarded(nil), Schemas: map[string]*schema.Schema{"reading": reading},
		Timestamp: time.Date(2024, 2, 23, 15, 56, 30, 870e6, time.UTC),
		Shadow: func(_, _ string) (string, error) {
			return `{"state":{"desired":{"temp":20}}}`, nil
		},
	}
}

var reading, _ = schema.Parse("protobuf", `syntax = "proto3"; message R { int32 temp = 1; }`, "")

func eval(t *testing.T, text string, p syntax.Profile) string {
	t.Helper()
	x, err := lang.ParseExpression(text, p)
	if err != nil {
		t.Errorf("%v: %s: %v", p, text, err)
		return ""
	}
	v, err := x.Eval(message())
	if err != nil {
		t.Errorf("%v: %s: %v", p, text, err)
		return ""
	}
	if v.Kind() == value.Undefined {
		return ""
	}
	s, err := v.AppendJSON(nil)
	if err != nil {
		t.Errorf("%v: %s: %v", p, text, err)
	}
	return string(s)
}

func TestEachFunctionDoesWhatItsExampleSays(t *testing.T) {
	t.Parallel()
	for _, g := range function.Groups() {
		for _, f := range g.Functions {
			if !strings.HasSuffix(f.Doc, ".") || f.Example == "" || (f.Result == "") != f.Random {
				t.Errorf("%s has no sentence, no example, or no result", f.Name)
			}
			for _, p := range []syntax.Profile{syntax.EMQX, syntax.AWS} {
				if !f.In(p) {
					continue
				}
				if got := eval(t, f.Example, p); got != f.Result && !f.Random {
					t.Errorf("%v: %s is %s, not %s", p, f.Example, got, f.Result)
				}
			}
		}
	}
}

func TestNoProfileHasTwoFunctionsWithOneName(t *testing.T) {
	t.Parallel()
	for _, p := range []syntax.Profile{syntax.EMQX, syntax.AWS} {
		var names []string
		for _, g := range function.Groups() {
			for _, f := range g.Functions {
				if f.In(p) {
					names = append(names, strings.ToLower(f.Name))
				}
			}
		}
		slices.Sort(names)
		if unique := slices.Compact(slices.Clone(names)); len(unique) != len(names) {
			t.Errorf("%v: %d names for %d functions", p, len(unique), len(names))
		}
	}
}

func TestFunctionsBeyondTheirExamples(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`abs(-9223372036854775807 - 1)`:                             "9223372036854776000.0",
		`round(1e300)`:                                              "1e+300",
		`parse_time('yyyy年MM月', 1708703790870)`:                     `"2024年02月"`,
		`time_to_epoch('2024年02月', 'yyyy年MM月')`:                     "1706745600000",
		`strlen(parse_time(hexstr2bin('79ff79c3'), 0))`:             "10",
		`strlen(sprintf('~-9223372036854775808s', 1))`:              "1000",
		`trunc(0.29, 2)`:                                            "0.29",
		`pad('x', 4, 'both', '-')`:                                  `"-x--"`,
		`split(';a;b;c', ';', 'leading_notrim')`:                    `["","a;b;c"]`,
		`split('a;b;c;', ';', 'trailing')`:                          `["a;b;c"]`,
		`replace('ab..cd..ef', '..', '**', 'trailing')`:             `"ab..cd**ef"`,
		`regex_replace('a1b22', '(\d+)', '<\1&>')`:                  `"a<11>b<2222>"`,
		`regexp_replace('a$b', '\$', '$$')`:                         `"a$$b"`,
		`find('Front, Middle, End', ', ', 'trailing')`:              `", End"`,
		`unescape('\x41\\')`:                                        `"A\\"`,
		`sprintf('~5s|~-5s|~p|~~', 'a', 'b', [1])`:                  `"    a|b    |[1]|~"`,
		`map_get('b', {'a': 1}, 5)`:                                 "5",
		`map_get('a.b', {'a': 'x'}, 5)`:                             "5",
		`sublist(2, [1, 2, 3])`:                                     "[1,2]",
		`nth(1, [[1, 2]])`:                                          "[1,2]",
		`contains({'a': 1}, [{'b': 1}, {'a': 1.0}])`:                "true",
		`subbits(hexstr2bin('9F4E58'), 1, 16, 'float')`:             "-0.00713348388671875",
		`subbits(hexstr2bin('9F4E58'), 1, 16, 'integer', 'signed')`: "-24754",
		`subbits('a', 9, 8)`:                                        "",
		`format_date('millisecond', '+08:20:30', '%Y-%m-%d %H:%M:%S.%3N%::z', 1708933353472)`: `"2024-02-26 16:03:03.472+08:20:30"`,
		`format_date('second', 0, '%d.%m.%Y')`:                                                `"23.02.2024"`,
		`date_to_unix_ts('second', '+08:00', '%Y-%m-%d %H:%M:%S%:z', '2024-02-23 15:00:00')`:  "1708671600",
		`date_to_unix_ts('second', 14400, '%Y-%m-%d %H:%M:%S', '2024-02-23 15:00:00')`:        "1708686000",
		`rfc3339_to_unix_ts('2024-02-23T15:56:30.535904509Z', 'nanosecond')`:                  "1708703790535904509",
		`parse_time('hh:mm a, EEEE D MMM yy XXX', 1708703790870, 'Europe/Paris')`:             `"04:56 PM, Friday 54 Feb 24 +01:00"`,
		`time_to_epoch('20240223 035630 PM -0100', 'yyyyMMdd hhmmss a Z')`:                    "1708707390000",
		`base64_encode(hexstr2bin('fbff'), 'urlsafe', 'no_padding')`:                          `"-_8"`,
	} {
		if got := eval(t, text, syntax.EMQX); got != want {
			t.Errorf("%s is %s, not %s", text, got, want)
		}
	}
}

func TestFunctionsSayWhatTheyExpected(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`sqrt(-1)`:               "sqrt: there is no result for this number",
		`nth(4, [1, 2, 3])`:      "nth: the array has no item with this number",
		`first([])`:              "first: expected an array that is not empty",
		`int('-100+200')`:        "int: expected a number, or a text that is one",
		`bool(20)`:               "bool: expected true, false, 0 or 1",
		`pad('x', 100000000000)`: "pad: the result is longer than 1 MiB",
		`json_decode('{')`:       "json_decode: the text is not JSON",
		`gunzip('x')`:            "gunzip: the text is not compressed in this way",
		`date_to_unix_ts('second', '%Y-%m-%d', '2024-02-31')`:                               "date_to_unix_ts: the text does not have this format",
		`format_date('second', 'x', '%Y')`:                                                  "format_date: expected an offset",
		`regex_replace(pad('', 60000, 'leading', 'a'), 'a', pad('', 1000, 'leading', 'b'))`: "regex_replace: the result is longer than 1 MiB",
		`replace(pad('', 60000, 'leading', 'a'), 'a', pad('', 1000, 'leading', 'b'))`:       "replace: the result is longer than 1 MiB",
	} {
		x, err := lang.ParseExpression(text, syntax.EMQX)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		if _, err := x.Eval(message()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

// A message of 1 KiB can stand for 1 GiB of zeros.
func TestWhatWasCompressedMayNotBeTooLong(t *testing.T) {
	t.Parallel()
	x, err := lang.ParseExpression("gunzip(gunzip(gzip(gzip(payload || payload))))", syntax.EMQX)
	if err != nil {
		t.Fatal(err)
	}
	m := message()
	m.Payload = make([]byte, function.MaxText/2)
	if _, err := x.Eval(m); err != nil {
		t.Error(err)
	}
	m = message()
	m.Payload = make([]byte, function.MaxText/2+1)
	if _, err := x.Eval(m); err == nil {
		t.Error("it is not refused")
	}
}
