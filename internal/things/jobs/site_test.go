package jobs_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/thingstest"
	"github.com/uniomq/unio/internal/things/iot"
)

// site has the things a to d in the group g. In scripts, $AJ names a's execution of the job j.
type site struct{ *thingstest.Site }

func run(t *testing.T, name string, test func(site)) {
	t.Helper()
	thingstest.Run(t, name, func(base *thingstest.Site) {
		s := site{base}
		s.Define("$AJ", `"thingName":"a","jobId":"j"`)
		s.Script(`CreateThingGroup {"thingGroupName":"g"}`)
		s.join("g", "a", "b", "c", "d")
		test(s)
	})
}

// join creates things unless they exist, and adds them to a group.
func (s site) join(group string, things ...string) {
	s.Helper()
	for _, thing := range things {
		s.Script(`CreateThing {"thingName":%q}
			AddThingToThingGroup {"thingName":%[1]q,"thingGroupName":%q}`, thing, group)
	}
}

func (s site) leave(group, thing string) {
	s.Helper()
	s.Script(`RemoveThingFromThingGroup {"thingName":%q,"thingGroupName":%q}`, thing, group)
}

// create creates a job, and waits for the second within which its rollout begins. settings are
// members of the request.
func (s site) create(id, target string, settings ...string) {
	s.Helper()
	s.Script(`CreateJob {"jobId":%q,"targets":[%q],%s}
		Wait 1s`, id, iot.ARN(target), strings.Join(append(settings, `"document":"{}"`), ","))
}

// report sets the status of a thing's execution of the job j, as the device does.
func (s site) report(thing, status string) {
	s.Helper()
	s.Script(`UpdateJobExecution {"thingName":%q,"jobId":"j","status":%q}`, thing, status)
}

// executions returns those of the job j, such as "a=QUEUED b=FAILED". It checks that the job's
// numbers agree with them.
func (s site) executions() string {
	s.Helper()
	text, err := s.Try("ListJobExecutionsForJob", `{"jobId":"j"}`)
	s.Check(err)
	var list struct {
		ExecutionSummaries []struct {
			ThingARN            string
			JobExecutionSummary struct{ Status string }
		}
	}
	s.Check(json.Unmarshal(text, &list))
	var all []string
	n := make(map[string]int)
	for _, e := range list.ExecutionSummaries {
		status := e.JobExecutionSummary.Status
		all = append(all, strings.TrimPrefix(e.ThingARN, iot.ARN("thing/"))+"="+status)
		n[status]++
	}
	s.Script(`DescribeJob {"jobId":"j"} -> {"job":{"jobProcessDetails":{
		"numberOfQueuedThings":%d,"numberOfInProgressThings":%d,"numberOfSucceededThings":%d,
		"numberOfFailedThings":%d,"numberOfRejectedThings":%d,"numberOfTimedOutThings":%d,
		"numberOfCanceledThings":%d,"numberOfRemovedThings":%d}}}`,
		n["QUEUED"], n["IN_PROGRESS"], n["SUCCEEDED"], n["FAILED"], n["REJECTED"], n["TIMED_OUT"],
		n["CANCELED"], n["REMOVED"])
	return strings.Join(all, " ")
}

// expect checks the status of the job j, and its executions.
func (s site) expect(status, executions string) {
	s.Helper()
	s.Script(`DescribeJob {"jobId":"j"} -> {"job":{"status":%q}}`, status)
	if got := s.executions(); got != executions {
		s.Fatalf("the executions are %q, want %q", got, executions)
	}
}
