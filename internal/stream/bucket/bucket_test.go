package bucket

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

func TestAFieldIsANumberOrTheStateOfASwitch(t *testing.T) {
	for _, c := range [][3]string{
		{"23.5", ".", "23.5"},
		{"\ufeff -4\n\x00", ".", "-4"},
		{"ON", ".", "1"},
		{"off", ".", "0"},
		{"True", ".", "1"},
		{`{"a": {"b": [5, {"c": 6}]}}`, "a.b.1.c", "6"},
		{`{"a": {"x": 1}, "a.b": {"c": 2}}`, "a.b.c", "2"},
		{`{"POWER": "ON"}`, "POWER", "1"},
		{`{"open": false}`, "open", "0"},
		{`{"t": nan, "u": -NaN, "h": 40}`, "h", "40"},
		{`{"t": 1e999, "h": 40}`, "h", "40"},
		{"{\"t\": 21, \"unit\": \"\xb0C\"}", "t", "21"},
		{`{"t": 1, "t": 2}`, "t", "2"},
		{`{"a.b": null, "a": {"b": 3}}`, "a.b", "3"},
		{`{"t": 1e999}`, "t", ""},
		{`{"t": 1e308}`, "t", ""},
		{`{"t": nan}`, "t", ""},
		{`{"t": 1`, "t", ""},
		{`{"t": 1}`, ".", ""},
		{"[1]", "1", ""},
		{"1", "t", ""},
		{"nan", ".", ""},
		{"", ".", ""},
	} {
		numbers, err := Numbers([]byte(c[0]), []string{c[1]}, 0)
		if err != nil {
			t.Errorf("%q: %v", c[0], err)
		}
		got := ""
		if len(numbers) > 0 {
			got = fmt.Sprint(numbers[0].Value)
		}
		if got != c[2] {
			t.Errorf("%s of %q: got %q, want %q", c[1], c[0], got, c[2])
		}
	}
}

// The console's tests read the same cases, because it must find the same numbers.
func TestNumbersAreReadAsDevicesSendThem(t *testing.T) {
	text, err := os.ReadFile("testdata/payloads.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases map[string]map[string]float64
	if err := json.Unmarshal(text, &cases); err != nil {
		t.Fatal(err)
	}
	fields := []string{WholePayload, "t", "h", "0", "1", "2", "a,inf"}
	for payload, want := range cases {
		numbers, err := Numbers([]byte(payload), fields, 0)
		got := make(map[string]float64)
		for _, n := range numbers {
			got[fields[n.Field]] = n.Value
		}
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", payload, got, err, want)
		}
	}
}

func TestAPayloadBeyondTheLimitsOfFlowsIsAnError(t *testing.T) {
	for name, rest := range map[string]string{
		"too many values": "[" + strings.Repeat("0,", 500_000) + "0]",
		"too long":        `"` + strings.Repeat("x", 1<<20) + `"`,
		"too deep":        strings.Repeat("[", 200) + strings.Repeat("]", 200),
	} {
		numbers, err := Numbers([]byte(`{"t":1,"rest":`+rest+"}"), []string{"t"}, 4<<20)
		if err == nil || len(numbers) > 0 {
			t.Errorf("%s: got %v, %v", name, numbers, err)
		}
	}
}

func TestAGridHasARoundStepAndCoversItsRange(t *testing.T) {
	const now = 1_767_225_612_345
	for length, want := range map[int64]int64{
		0: second, day: 5 * minute, day + 1: 5 * minute, 7 * day: hour, 500 * day: 2 * day,
	} {
		if got := NewGrid(now-length, now, 288).Step; got != want {
			t.Errorf("%d ms: got a step of %d, want %d", length, got, want)
		}
	}
	random := rand.New(rand.NewPCG(1, 0))
	for range 10_000 {
		first, n := now-random.Int64N(1<<random.IntN(40)), 1+random.IntN(1000)
		g := NewGrid(first, now, n)
		isAligned := g.From%g.Step == 0 && g.To%g.Step == 0
		if !isAligned || g.From > first+100 || g.To <= now || (g.To-g.From)/g.Step > int64(n+1) {
			t.Fatalf("%d buckets from %d: %+v", n, first, g)
		}
	}
}
