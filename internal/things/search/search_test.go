package search_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/search"
)

var lamp = search.Document{
	"thingName": "Lamp:1", "thingGroupNames": []string{"hall", "all"},
	"attributes":   map[string]string{"a.b": "x y", "floor": "3"},
	"connectivity": map[string]any{"connected": true},
	"shadow": map[string]any{
		"desired":  map[string]any{"id": json.Number("9007199254740993")},
		"reported": map[string]any{"t": json.Number("-2.0"), "tags": []any{"red", "dim"}},
	},
}

func TestQueries(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]bool{
		"*": true, "amp": true, "other": false, "thingName:lamp:1": true, "thingName:lamp": false,
		"thingName:l?mp*": true, `thingName:"l*"`: false, `attributes.a.b:"X y"`: true,
		`attributes.a.b:x\ y`: true, "attributes.none:*": false, "thingGroupNames:all": true,
		"attributes.floor:[1 TO 3]": true, "attributes.floor:[1 TO 3}": false,
		"attributes.floor:[10 TO *]": false, "shadow.reported.t:[-5 TO -1]": true,
		"shadow.reported.t < -1": true, "shadow.reported.t>=0": false, "shadow.reported.t:-2": true,
		"shadow.reported.tags:dim": true, "thingTypeName:*": false,
		"amp connectivity.connected:false": false, "NOT other": true, "-amp": false,
		"other AND amp OR amp": true, "other && (amp || amp)": false,
		"thingGroupNames:(none OR hall)": true, "shadow.desired.id:9007199254740992": false,
		"shadow.desired.id>9007199254740992": true, "shadow.desired.id<=9007199254740993": true,
	} {
		q, err := search.Parse(query)
		if err != nil || q.Matches(lamp) != want {
			t.Errorf("%s: want %v: %v", query, want, err)
		}
	}
}

func TestAWrongQuerySaysWhatIsExpected(t *testing.T) {
	t.Parallel()
	for query, want := range map[string]string{
		"": "a value at its end", "name:x": "expected the field", "(a": ") or an operator",
		"a)": "an operator", `"a`: "closing", "thingName:[1 2]": "TO", "a OR": "a value",
		"thingName:": "a value", strings.Repeat("(", 1001): "at most 1000",
		"a and b": "AND in capitals",
	} {
		_, err := search.Parse(query)
		if !iot.Is(err, iot.InvalidQuery) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.40s: got %v, want %s", query, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`NOT (thingName:"a b" OR shadow.reported.t:[1 TO *}) attributes.x<=3`)
	f.Fuzz(func(t *testing.T, query string) {
		q, err := search.Parse(query)
		if err != nil {
			return
		}
		if not, err := search.Parse("NOT (" + query + " )"); err == nil &&
			!strings.HasSuffix(query, `\`) && not.Matches(lamp) == q.Matches(lamp) {
			t.Error("NOT changes nothing")
		}
	})
}
