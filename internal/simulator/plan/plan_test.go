package plan

import (
	"bytes"
	"slices"
	"strings"
	"testing"
)

func TestAPlanSurvivesItsText(t *testing.T) {
	for seed := range uint64(10) {
		text := Generate(seed, Options{}).Text()
		if !bytes.Equal(text, Generate(seed, Options{}).Text()) {
			t.Errorf("seed %d gives two plans", seed)
		}
		parsed, err := Parse(text)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if !bytes.Equal(text, parsed.Text()) {
			t.Errorf("the plan of seed %d has changed", seed)
		}
	}
}

func TestTheGeneratorDrawsEveryTrait(t *testing.T) {
	missing := AllTraits()
	for seed := range uint64(1000) {
		traits := Generate(seed, Options{Clients: 10}).Traits()
		missing = slices.DeleteFunc(missing, func(t string) bool {
			return slices.Contains(traits, t)
		})
		for _, trait := range traits {
			if !slices.Contains(AllTraits(), trait) {
				t.Fatalf("AllTraits lacks %s", trait)
			}
		}
		if Generate(seed, Options{Clients: 1, Stock: true}).NeedsPatchedRuntime() {
			t.Fatalf("seed %d needs the patched runtime in spite of Stock", seed)
		}
	}
	if len(missing) > 0 {
		t.Errorf("no plan has %v", missing)
	}
}

func TestParseSaysWhatIsWrong(t *testing.T) {
	const begin = `{"setup": {"sites": [1]}, "clients": [{"id": "a", "version": 5}], "steps": [`
	for text, want := range map[string]string{
		``:                          "expected a plan in JSON",
		`{"setup": {"sites": []}}`:  "setup.sites: expected from 1 to 9 nodes",
		`{"setup": {"nodes": [1]}}`: `unknown field "nodes"`,

		begin + `{"do": "explode"}]}`:                "step 1, " + `{"at":"0s","do":"explode"}: there is no such`,
		begin + `{"do": "publish", "client": "b"}]}`: "expected one of the plan's clients",
		begin + `{"do": "edit", "object": "q"}]}`:    "one of the plan's objects",
		begin + `{"do": "kill", "node": 7}]}`:        "expected nodes from 0 to 1",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v, want %s", text, err, want)
		}
	}
}

func TestShrinkKeepsOnlyWhatTheFailureNeeds(t *testing.T) {
	large := Generate(3, Options{Sites: []int{3}, Clients: 100})
	isPublish := func(s Step) bool { return s.Do == Publish }
	needed := []Step{
		large.Steps[slices.IndexFunc(large.Steps, isPublish)],
		{At: large.Length, Do: Kill},
	}
	large.Steps = append(large.Steps, needed[1])
	small := Shrink(large, Suspects{Clients: []string{"c0"}}, func(p *Plan) (failed, stop bool) {
		return slices.Contains(p.Steps, needed[0]) && slices.Contains(p.Steps, needed[1]), false
	})
	if !slices.Equal(small.Steps, needed) || len(small.Clients) != 1 || len(small.Objects) > 0 {
		t.Errorf("the result is %s", small.Text())
	}
}
