package state_test

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/uniomq/unio/internal/lib/state"
)

func TestATableGivesWhatEncodingAndDecodingWould(t *testing.T) {
	t.Parallel()
	type document struct {
		Items map[string][]any `json:"items"`
		Last  int              `json:"last"`
	}
	names := []string{"a", "B", "items", `"items":null`, "<é>", "a+b", ""}
	random := rand.New(rand.NewPCG(1, 2))
	var table state.Table[[]any]
	for step := range 300 {
		items, name := table.Map(), names[random.IntN(len(names))]
		if random.IntN(3) == 0 {
			delete(items, name)
		} else {
			items[name] = []any{random.IntN(3), name}
		}
		want, _ := json.Marshal(document{Items: items, Last: step})
		var err error
		table, err = table.With(items)
		if err != nil {
			t.Fatal(err)
		}
		rest, _ := json.Marshal(document{Last: step})
		if got := table.Fill(rest, "items"); string(got) != string(want) {
			t.Fatalf("step %d: got %s, want %s", step, got, want)
		}
		var decoded document
		_ = json.Unmarshal(want, &decoded)
		if !reflect.DeepEqual(table.Map(), decoded.Items) {
			t.Fatalf("step %d: got %#v, want %#v", step, table.Map(), decoded.Items)
		}
	}
}
