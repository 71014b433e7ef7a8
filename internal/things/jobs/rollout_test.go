package jobs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

func rollout(members string) string { return `"jobExecutionsRolloutConfig":{` + members + `}` }

func TestARolloutKeepsItsRate(t *testing.T) {
	t.Parallel()
	exponential := func(criterion string) string {
		return `"exponentialRate":{"baseRatePerMinute":6,"incrementFactor":2,
			"rateIncreaseCriteria":{"` + criterion + `":2}}`
	}
	for name, c := range map[string]struct {
		rate    string
		minimum []int // of the seconds after the first thing at which each further one has the job
		maximum []int
	}{
		"no limit": {"", []int{0, 0, 0, 0, 0}, []int{0, 0, 0, 0, 0}},
		"constant": {`"maximumPerMinute":6`, []int{10, 20, 30, 40, 50}, []int{10, 20, 30, 40, 50}},
		// A higher rate may begin with the pause after the thing that meets the criterion, or with
		// the next pause.
		"exponential": {
			exponential("numberOfNotifiedThings"),
			[]int{10, 15, 20, 22, 25},
			[]int{10, 20, 25, 30, 33},
		},
		"exponential up to a maximum": {
			exponential("numberOfNotifiedThings") + `,"maximumPerMinute":12`,
			[]int{10, 15, 20, 25, 30},
			[]int{10, 20, 25, 30, 35},
		},
		"exponential without successes": {
			exponential("numberOfSucceededThings"),
			[]int{10, 20, 30, 40, 50},
			[]int{10, 20, 30, 40, 50},
		},
	} {
		run(t, name, func(s site) {
			s.join("g", "e", "f")
			s.create("j", "thinggroup/g", rollout(c.rate))
			var seconds []int
			for second := 0; second <= 60 && len(seconds) < 5; second++ {
				for range strings.Count(s.executions(), "QUEUED") - 1 - len(seconds) {
					seconds = append(seconds, second)
				}
				s.Wait(time.Second)
			}
			for i := range 5 {
				if len(seconds) != 5 || seconds[i] < c.minimum[i] || seconds[i] > c.maximum[i] {
					s.Fatalf("the seconds are %v, want %v to %v", seconds, c.minimum, c.maximum)
				}
			}
		})
	}
}

// The rollout reaches a thing every 10 s, and has reached only a when the registry changes.
func TestWhoGetsAJob(t *testing.T) {
	t.Parallel()
	const all = "a=QUEUED b=QUEUED c=QUEUED d=QUEUED"
	const withoutC = "a=QUEUED b=QUEUED d=QUEUED"
	for name, c := range map[string]struct {
		change               func(site)
		snapshot, continuous string
	}{
		"no change":      {func(site) {}, all, all},
		"a thing joins":  {func(s site) { s.join("g", "e") }, all, all + " e=QUEUED"},
		"a member joins": {func(s site) { s.join("g", "c") }, all, all},
		"a thing joins a new child group": {func(s site) {
			s.Script(`CreateThingGroup {"thingGroupName":"child","parentGroupName":"g"}`)
			s.join("child", "e")
		}, all, all + " e=QUEUED"},
		"a thing joins another group": {func(s site) {
			s.Script(`CreateThingGroup {"thingGroupName":"other"}`)
			s.join("other", "a", "e")
		}, all, all},
		"a thing leaves before its turn": {func(s site) { s.leave("g", "c") }, withoutC, withoutC},
		"a thing leaves after its turn": {
			func(s site) { s.leave("g", "a") }, all, "a=REMOVED b=QUEUED c=QUEUED d=QUEUED",
		},
		"a thing returns after its turn": {func(s site) {
			s.leave("g", "a")
			s.join("g", "a")
		}, all, all},
		"a thing is replaced before its turn": {func(s site) {
			s.Script(`DeleteThing {"thingName":"c"}`)
			s.join("g", "c")
		}, withoutC, all},
		"the group is deleted": {
			func(s site) { s.Script(`DeleteThingGroup {"thingGroupName":"g"}`) },
			"a=QUEUED", "a=REMOVED",
		},
		// This is what the rollout sees if a thing leaves just after the members were read.
		"the list of members is out of date": {func(s site) {
			s.leave("g", "c")
			s.Check(shard.NewChange(s.Shards, "list-member", listMember).Do(s.Call, "c", "g"))
		}, withoutC, withoutC},
	} {
		for selection, want := range map[string]string{
			"SNAPSHOT": c.snapshot, "CONTINUOUS": c.continuous,
		} {
			run(t, name+" "+selection, func(s site) {
				s.create("j", "thinggroup/g", rollout(`"maximumPerMinute":6`),
					fmt.Sprintf(`"targetSelection":%q`, selection))
				s.expect("IN_PROGRESS", "a=QUEUED")
				c.change(s)
				s.Wait(45 * time.Second)
				s.expect("IN_PROGRESS", want)
			})
		}
	}
}

// listMember puts a thing into the list of a group's members, but not the group into its record.
func listMember(tx *shard.Tx, group string) error {
	registry.Members.Of(group).Put(tx, &registry.Member{Since: 1})
	return nil
}

func TestAJobReachesTheDescendantsOfItsGroupOnly(t *testing.T) {
	t.Parallel()
	for _, selection := range []string{`"targetSelection":"SNAPSHOT"`, continuous} {
		run(t, selection, func(s site) {
			s.Script(`CreateThingGroup {"thingGroupName":"child","parentGroupName":"g"}
				CreateThingGroup {"thingGroupName":"grandchild","parentGroupName":"child"}`)
			s.join("child", "e")
			s.join("grandchild", "f")
			s.create("j", "thinggroup/child", selection)
			s.expect("IN_PROGRESS", "e=QUEUED f=QUEUED")
		})
		run(t, "the name of a child is used again "+selection, func(s site) {
			s.Script(`CreateThingGroup {"thingGroupName":"h","parentGroupName":"g"}`)
			s.create("j", "thinggroup/g", selection, rollout(`"maximumPerMinute":6`))
			s.Script(`DeleteThingGroup {"thingGroupName":"h"}
				CreateThingGroup {"thingGroupName":"h"}`)
			s.join("h", "stranger")
			s.Wait(45 * time.Second)
			s.expect("IN_PROGRESS", "a=QUEUED b=QUEUED c=QUEUED d=QUEUED")
		})
	}
}

func TestWhenAJobCompletes(t *testing.T) {
	t.Parallel()
	const succeeded = "a=SUCCEEDED b=SUCCEEDED c=SUCCEEDED d=SUCCEEDED"
	for selection, want := range map[string]string{
		`"targetSelection":"SNAPSHOT"`: "COMPLETED", continuous: "IN_PROGRESS",
	} {
		run(t, selection, func(s site) {
			s.create("j", "thinggroup/g", selection, rollout(`"maximumPerMinute":6`))
			for _, thing := range []string{"a", "b", "c", "d"} {
				s.Script(`DescribeJob {"jobId":"j"} -> {"job":{"status":"IN_PROGRESS"}}`)
				s.report(thing, "SUCCEEDED")
				s.Wait(10 * time.Second)
			}
			s.expect(want, succeeded)
		})
	}
}

func TestACanceledJobReachesNoFurtherThing(t *testing.T) {
	t.Parallel()
	run(t, "by its rollout or by its group", func(s site) {
		s.create("j", "thinggroup/g", continuous, rollout(`"maximumPerMinute":6`))
		s.Script(`CancelJob {"jobId":"j"}`)
		s.join("g", "e")
		s.Wait(45 * time.Second)
		s.expect("CANCELED", "a=CANCELED")
	})
}
