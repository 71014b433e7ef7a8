package plan

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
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

func TestEveryPlanIsValidHoweverShort(t *testing.T) {
	for seed := range uint64(200) {
		length := time.Duration(1+seed*seed) * time.Millisecond
		if err := Generate(seed, Options{Clients: 20, Length: length}).validate(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

// allTraits returns each name that Plan.Traits may return.
func allTraits() []string {
	all := []string{
		"alone", "cluster", "bridge", "bridge-defaults", "tls", "partitioned", "preemption",
		"small-sizes", "older-level", "logins", "direct-messages",
		"defaults", "low-floor", "little-memory",
		"tiny-limits", "delayed", "presence", "shadows", "tenants",
		"mount-point", "shared", "history", string(Stream), string(Queue), string(Create),
	}
	for _, mode := range modes {
		all = append(all, "flow-"+string(mode))
	}
	for _, t := range triggers {
		all = append(all, string(t.action))
	}
	return all
}

func TestTheGeneratorDrawsEveryTrait(t *testing.T) {
	missing := allTraits()
	for seed := range uint64(1000) {
		traits := Generate(seed, Options{Clients: 10}).Traits()
		missing = slices.DeleteFunc(missing, func(t string) bool {
			return slices.Contains(traits, t)
		})
		for _, trait := range traits {
			if !slices.Contains(allTraits(), trait) {
				t.Fatalf("allTraits lacks %s", trait)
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

func TestHalfOfThePlansHaveTheDefaults(t *testing.T) {
	const seeds = 1000
	var defaults, withRoom, withoutRoom int
	for seed := range uint64(seeds) {
		traits := Generate(seed, Options{Clients: 1}).Traits()
		if !slices.Contains(traits, "defaults") {
			continue
		}
		defaults++
		if slices.Contains(traits, string(LittleRoom)) {
			withoutRoom++
		} else if slices.Contains(traits, "low-floor") {
			withRoom++
		}
	}
	if defaults < seeds*45/100 || defaults > seeds*55/100 || min(withRoom, withoutRoom) < seeds/8 {
		t.Errorf("%d of %d plans have the defaults, %d with room above a low floor, %d without",
			defaults, seeds, withRoom, withoutRoom)
	}
}

func TestParseSaysWhatIsWrong(t *testing.T) {
	const begin = `{"setup": {"sites": [1]}, "clients": [{"id": "a", "version": 5}], "steps": [`
	const publish = begin + `{"do": "publish", "client": "a", "topic": `
	const subscribe = begin + `{"do": "subscribe", "client": "a", "topic": `
	const object = `{"setup": {"sites": [1]}, "objects": [{"name": "o", "filter": "#", `
	for text, want := range map[string]string{
		``:                          "expected a plan in JSON",
		`{"setup": {"sites": []}}`:  "setup.sites: expected from 1 to 9 nodes",
		`{"setup": {"nodes": [1]}}`: `unknown field "nodes"`,

		begin + `{"do": "explode"}]}`:                 "step 1, " + `{"at":"0s","do":"explode"}: there is no such`,
		begin + `{"do": "publish", "client": "b"}]}`:  "expected one of the plan's clients",
		begin + `{"do": "edit", "object": "q"}]}`:     "one of the plan's objects",
		begin + `{"do": "dissolve"}]}`:                "expected the node of a cluster",
		begin + `{"do": "kill", "node": 7}]}`:         "expected nodes from 0 to 0",
		begin + `{"do": "kill", "for": "-1s"}]}`:      "expected no negative",
		begin + "\n" + `{"do": "kill", "for": "1"}]}`: "line 2: expected a plan in JSON: expected a time",
		begin + "\n\n" + `{"do": "kill"},]}`:          "line 3: ",
		begin + "\n" + `{"dos": "kill"}]}`:            "line 2: ",
		begin + `]} {}`:                               "expected nothing after the plan",

		publish + `"a/+"}]}`:                            "expected a topic name",
		publish + `"a", "qos": 7}]}`:                    "expected a qos",
		publish + `"a", "delay": 1}]}`:                  "expected setup.delayed",
		subscribe + `"a/#/b"}]}`:                        "expected a topic filter",
		subscribe + `"$s/latest"}]}`:                    "expected at least 3 levels",
		object + `"kind": "strem"}]}`:                   "expected one of the kinds",
		object + `"kind": "flow", "mode": "windw"}]}`:   "expected one of the modes",
		object + `"kind": "queue", "space": "quiet"}]}`: "expected setup.tenants",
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

func TestTheKeptPlansAreValid(t *testing.T) {
	paths, _ := filepath.Glob(filepath.Join("..", "..", "..", "testdata", "simulation", "*.json"))
	if len(paths) == 0 {
		t.Fatal("there are no plans")
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err == nil {
			_, err = Parse(text)
		}
		if err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}
