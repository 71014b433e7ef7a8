package coverage

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestSinceIsWhenTheWantedTopicsWereLastAdded(t *testing.T) {
	t.Parallel()
	var r Record
	r.AddDefinition(Definition{[]string{"t/a/#"}, 10})
	r.AddDefinition(Definition{[]string{"t/a/#", "t/b/+"}, 20})
	present := []string{"t/a/#", "t/b/#", "t/c"}
	for wanted, want := range map[string]int64{
		"t/a/1": 0, "t/a/#": 0, "t/b/1": 10, "t/b/#": 20, "t/c": 20, "t/+/1": 10, "t/d": 0, "": 20,
	} {
		if got, gaps := r.Unsubscribed(wanted, present, "t/", 30); got != want || gaps != nil {
			t.Errorf("%q is there since %d, want %d", wanted, got, want)
		}
	}
}

func TestAFilterThatWasRemovedLeavesAGap(t *testing.T) {
	t.Parallel()
	var r Record
	r.AddDefinition(Definition{[]string{"a/#"}, 10})
	r.AddDefinition(Definition{[]string{"b/#"}, 20})
	for wanted, want := range map[string]string{
		"a/1": "0 [{10 20 false false}]", "b/1": "10 [{20 30 false false}]", "c": "0 []",
	} {
		if got := fmt.Sprint(r.Unsubscribed(wanted, []string{"a/#"}, "", 30)); got != want {
			t.Errorf("%s: got %s, want %s", wanted, got, want)
		}
	}
}

func TestForgottenDefinitionsCoverNothing(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"b", strings.Repeat("b", maxFilterBytes/4)} {
		var r Record
		for until := range int64(100) {
			r.AddDefinition(Definition{[]string{"a", other}, until + 1})
		}
		since, _ := r.Unsubscribed("a", []string{"a"}, "", 200)
		if len(r.Earlier) > maxDefinitions+1 || since != r.Earlier[0].Until || since > 97 {
			t.Errorf("%d definitions say %d", len(r.Earlier), since)
		}
	}
}

func TestGapsAreBoundedAndNoneIsForgotten(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	var r Record
	var added []Gap
	for range 500 {
		from := random.Int64N(1e6)
		added = append(added, Gap{From: from, To: from + 1 + random.Int64N(100)})
		r.AddGap(added[len(added)-1])
	}
	for _, g := range added {
		contains := func(kept Gap) bool { return kept.From <= g.From && g.To <= kept.To }
		if !slices.ContainsFunc(r.Gaps, contains) || len(r.Gaps) != MaxGaps {
			t.Fatalf("%v is not in %v", g, r.Gaps)
		}
	}
}

func TestAnOpenGapLastsUntilTheNextStart(t *testing.T) {
	t.Parallel()
	var r Record
	r.AddGap(Gap{From: 1, To: 2, Open: true})
	if !r.EndOpenGap(9) || r.EndOpenGap(20) || !slices.Equal(r.Gaps, []Gap{{From: 1, To: 9}}) {
		t.Errorf("the gaps are %v", r.Gaps)
	}
}

func TestTopicsHaveAllThatWereAddedAndFewOthers(t *testing.T) {
	t.Parallel()
	var set Topics
	for n := range 100 {
		set.Add(fmt.Sprint("camera/", n))
	}
	others := 0
	for n := range 100 {
		if !set.Has(fmt.Sprint("camera/", n)) {
			t.Errorf("it lacks camera %d", n)
		}
		if set.Has(fmt.Sprint("sensor/", n)) {
			others++
		}
	}
	if others > 5 {
		t.Errorf("it has %d of 100 other names", others)
	}
}

func TestAnEraWithoutMessagesKeepsOlderJumpsFromTheNextOnes(t *testing.T) {
	t.Parallel()
	var r Record
	r.AddEra(Era{Jump: 2}, 0)
	r.AddEra(Era{Jump: 3}, 0)
	r.AddEra(Era{UpTo: 10, Jump: 5}, 0)
	r.AddEra(Era{UpTo: 10, Jump: 6}, 0)
	r.AddEra(Era{UpTo: 10, Jump: 7}, 0)
	if r.AddEra(Era{UpTo: 10, Jump: 7}, 0) || len(r.Eras) != 3 {
		t.Errorf("the eras are %v", r.Eras)
	}
	if after, upTo := r.JumpsOf(10); after != 3 || upTo != 5 {
		t.Errorf("the last message of an era has the jumps after %d up to %d", after, upTo)
	}
	r.AddEra(Era{UpTo: 20, Jump: 9}, 15)
	if after, upTo := r.JumpsOf(16); after != 7 || upTo != 9 || len(r.Eras) != 2 {
		t.Errorf("after a trim, the jumps are those after %d up to %d, of %v", after, upTo, r.Eras)
	}
}

func TestTheLatestDateOfAForgottenEraStays(t *testing.T) {
	t.Parallel()
	var r Record
	r.AddEra(Era{UpTo: 10, Latest: 500}, 0)
	if end := r.EndOfErasUpTo(9, 1000); end != 0 {
		t.Errorf("an era that still has its last message ends at %d", end)
	}
	r.AddEra(Era{UpTo: 20, Latest: 300}, 0)
	r.AddEra(Era{UpTo: 30, Latest: 200}, 25)
	if end := r.EndOfErasUpTo(25, 1000); end != 501 || len(r.Eras) != 2 {
		t.Errorf("the removed eras end at %d, of %v", end, r.Eras)
	}
}
