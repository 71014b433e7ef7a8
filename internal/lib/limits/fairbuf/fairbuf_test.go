package fairbuf

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestTallyKnowsTheLargestOwner(t *testing.T) {
	random := testenv.Random(t)
	var tally Tally
	want := map[string]int{}
	for range 5000 {
		owner := fmt.Sprint(random.IntN(20))
		amount := max(random.IntN(21)-10, -want[owner])
		tally.Add(owner, amount)
		want[owner] += amount
		maps.DeleteFunc(want, func(_ string, n int) bool { return n == 0 })
		if tally.Of(owner) != want[owner] || len(tally.byOwner) != len(want) {
			t.Fatalf("%s holds %d; want %v", owner, tally.Of(owner), want)
		}
		if len(want) > 0 && want[tally.Largest()] != slices.Max(slices.Collect(maps.Values(want))) {
			t.Fatalf("%s is not the largest of %v", tally.Largest(), want)
		}
	}
}

func TestTheOwnerWhoFillsARingLoses(t *testing.T) {
	var r Ring[string]
	for value := range strings.FieldsSeq("a1 b1 a2 c1 c2 c3 c4 c5 c6 b2") {
		r.Add(value[:1], value, 6)
	}
	if got := strings.Join(r.Values(), " "); got != "a1 b1 a2 c5 c6 b2" {
		t.Errorf("the ring has %s", got)
	}
}

func TestFirstLeavesOutTheLastOfTheLargestOwner(t *testing.T) {
	items := strings.Fields("a1 a2 a3 a4 b1 a5 b2 c1")
	for limit, want := range map[int]string{
		0: "", 2: "a1 b1", 4: "a1 a2 b1 c1", 6: "a1 a2 a3 b1 b2 c1", 8: "a1 a2 a3 a4 b1 a5 b2 c1",
	} {
		got := First(items, limit, func(item *string) string { return (*item)[:1] })
		if strings.Join(got, " ") != want {
			t.Errorf("%d: got %v, want %s", limit, got, want)
		}
	}
}
