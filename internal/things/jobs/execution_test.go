package jobs_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	oneMinute  = `"timeoutConfig":{"inProgressTimeoutInMinutes":1}`
	continuous = `"targetSelection":"CONTINUOUS"`
)

// reach brings a's execution of a new continuous job j into a status.
func (s site) reach(status string) {
	s.Helper()
	s.create("j", "thinggroup/g", continuous, oneMinute)
	switch status {
	case "QUEUED":
	case "TIMED_OUT":
		s.report("a", "IN_PROGRESS")
		s.Wait(65 * time.Second)
	case "CANCELED":
		s.Script(`CancelJobExecution {$AJ}`)
	case "REMOVED":
		s.leave("g", "a")
	default:
		s.report("a", status)
	}
	s.has(status)
}

// has checks the status of a's execution of the job j.
func (s site) has(status string) {
	s.Helper()
	s.Script(`DescribeJobExecution {$AJ} -> {"execution":{"status":%q}}`, status)
}

// A transition is a request about an execution. It leads to a status, or is refused with an error.
type transition struct{ request, queued, inProgress, ended string }

const refused, invalid = "InvalidStateTransition", "InvalidRequest"

var transitions = []transition{
	{`UpdateJobExecution {$AJ,"status":"IN_PROGRESS"}`, "IN_PROGRESS", "IN_PROGRESS", refused},
	{`UpdateJobExecution {$AJ,"status":"SUCCEEDED"}`, "SUCCEEDED", "SUCCEEDED", refused},
	{`UpdateJobExecution {$AJ,"status":"FAILED"}`, "FAILED", "FAILED", refused},
	{`UpdateJobExecution {$AJ,"status":"REJECTED"}`, "REJECTED", "REJECTED", refused},
	{`UpdateJobExecution {$AJ,"status":"QUEUED"}`, invalid, invalid, invalid},
	{`UpdateJobExecution {$AJ,"status":"TIMED_OUT"}`, invalid, invalid, invalid},
	{`UpdateJobExecution {$AJ,"status":"CANCELED"}`, invalid, invalid, invalid},
	{`UpdateJobExecution {$AJ,"status":"REMOVED"}`, invalid, invalid, invalid},
	{`UpdateJobExecution {$AJ}`, invalid, invalid, invalid},
	{`CancelJobExecution {$AJ}`, "CANCELED", refused, refused},
	{`CancelJobExecution {$AJ,"force":true}`, "CANCELED", "CANCELED", refused},
	{`StartNextPendingJobExecution {"thingName":"a"}`, "IN_PROGRESS", "IN_PROGRESS", ""},
	{`CancelJob {"jobId":"j"}`, "CANCELED", "IN_PROGRESS", ""},
	{`CancelJob {"jobId":"j","force":true}`, "CANCELED", "CANCELED", ""},
	{`RemoveThingFromThingGroup {"thingName":"a","thingGroupName":"g"}`, "REMOVED", "REMOVED", ""},
	{`DeleteThing {"thingName":"a"}`, "REMOVED", "REMOVED", ""},
}

// try makes a request in a status. result is the next status, an error, or empty for no change.
func (s site) try(from, request, result string) {
	s.Helper()
	if result == refused || result == invalid {
		request, result = request+" -> "+result, ""
	}
	s.Script("%s\nWait 1s", request)
	s.has(cmp.Or(result, from))
	s.executions()
}

func TestTransitionsOfAPendingExecution(t *testing.T) {
	t.Parallel()
	for _, c := range transitions {
		results := map[string]string{"QUEUED": c.queued, "IN_PROGRESS": c.inProgress}
		for from, result := range results {
			run(t, from+" "+c.request, func(s site) {
				s.reach(from)
				s.try(from, c.request, result)
			})
		}
	}
}

func TestAnExecutionThatHasEndedKeepsItsStatus(t *testing.T) {
	t.Parallel()
	for from := range strings.FieldsSeq("SUCCEEDED FAILED REJECTED TIMED_OUT CANCELED REMOVED") {
		run(t, from, func(s site) {
			s.reach(from)
			s.Script(`GetPendingJobExecutions {"thingName":"a"}
				-> {"queuedJobs":[],"inProgressJobs":[]}`)
			for _, c := range transitions {
				s.try(from, c.request, c.ended)
			}
		})
	}
}

func TestVersionsAndDetailsOfAnExecution(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"each update counts": `
			GetExecution {$AJ} -> {"execution":{"versionNumber":1,"executionNumber":1}}
			UpdateJobExecution {$AJ,"status":"IN_PROGRESS","expectedVersion":1}
			UpdateJobExecution {$AJ,"status":"IN_PROGRESS","expectedVersion":"2",
				"includeJobExecutionState":true} -> {"executionState":{"versionNumber":3}}`,
		"another version changes nothing": `
			UpdateJobExecution {$AJ,"status":"IN_PROGRESS"}
			UpdateJobExecution {$AJ,"status":"FAILED","expectedVersion":1} -> VersionConflict
			UpdateJobExecution {$AJ,"status":"FAILED","expectedVersion":3} -> VersionConflict
			CancelJobExecution {$AJ,"force":true,"expectedVersion":1} -> VersionConflict
			GetExecution {$AJ} -> {"execution":{"status":"IN_PROGRESS","versionNumber":2}}`,
		"details stay unless an update has some": `
			UpdateJobExecution {$AJ,"status":"IN_PROGRESS","statusDetails":{"x":"1"}}
			UpdateJobExecution {$AJ,"status":"IN_PROGRESS"}
			GetExecution {$AJ} -> {"execution":{"statusDetails":{"x":"1"}}}
			UpdateJobExecution {$AJ,"status":"FAILED","statusDetails":{"y":"2"}}
			GetExecution {$AJ} -> {"execution":{"statusDetails":{"x":null,"y":"2"}}}`,
		"a second start changes nothing": `
			StartNextPendingJobExecution {"thingName":"a","statusDetails":{"x":"1"}}
			StartNextPendingJobExecution {"thingName":"a","statusDetails":{"x":"2"}}
				-> {"execution":{"versionNumber":2,"statusDetails":{"x":"1"},"jobDocument":"{}"}}`,
		"only the cancellation of a started one is forced": `
			UpdateJobExecution {$AJ,"status":"IN_PROGRESS"}
			CancelJobExecution {$AJ,"force":true}
			DescribeJobExecution {$AJ} -> {"execution":{"forceCanceled":true}}
			CancelJobExecution {"thingName":"b","jobId":"j"}
			DescribeJobExecution {"thingName":"b","jobId":"j"}
				-> {"execution":{"forceCanceled":false}}`,
		"what does not exist": `
			UpdateJobExecution {$AJ,"status":"FAILED","executionNumber":2} -> ResourceNotFound
			UpdateJobExecution {"thingName":"a","jobId":"k","status":"FAILED"} -> ResourceNotFound
			UpdateJobExecution {"thingName":"x","jobId":"j","status":"FAILED"} -> ResourceNotFound
			UpdateJobExecution {"thingName":"a","jobId":"$next","status":"FAILED"} -> InvalidRequest
			StartNextPendingJobExecution {"thingName":"x"} -> {"execution":null}`,
		"too many details": `UpdateJobExecution {$AJ,"status":"FAILED","statusDetails":{"x":"` +
			strings.Repeat("x", 8<<10) + `"}} -> InvalidRequest`,
	} {
		run(t, name, func(s site) {
			s.create("j", "thinggroup/g")
			s.Script("%s", script)
		})
	}
}

// The device starts after 2 minutes in the queue, and reports again 30 s later.
func TestTimeouts(t *testing.T) {
	t.Parallel()
	const never = 0
	for name, c := range map[string]struct {
		jobMinutes            int
		firstStep, secondStep string // stepTimeoutInMinutes
		seconds               int    // from the start until the timeout
	}{
		"none":                                {0, "null", "null", never},
		"an update does not renew the job's":  {1, "null", "null", 60},
		"an update does not renew a step's":   {0, "1", "null", 60},
		"a new step replaces the one before":  {0, "1", "1", 90},
		"a new step may be shorter":           {0, "3", "1", 90},
		"a step ends before the job's":        {2, "1", "null", 60},
		"a step does not extend the job's":    {1, "null", "2", 60},
		"a step is discarded":                 {0, "1", "-1", never},
		"the job's stays if a step is undone": {2, "1", "-1", 120},
	} {
		run(t, name, func(s site) {
			s.create("j", "thing/a",
				fmt.Sprintf(`"timeoutConfig":{"inProgressTimeoutInMinutes":%d}`, c.jobMinutes))
			s.Script(`Wait 2m
				StartNextPendingJobExecution {"thingName":"a","stepTimeoutInMinutes":%s}
				Wait 30s
				UpdateJobExecution {$AJ,"status":"IN_PROGRESS","stepTimeoutInMinutes":%s}`,
				c.firstStep, c.secondStep)
			if c.seconds == never {
				s.Wait(2 * time.Minute)
				s.expect("IN_PROGRESS", "a=IN_PROGRESS")
				return
			}
			s.Script(`Wait %ds
				GetExecution {$AJ}
					-> {"execution":{"status":"IN_PROGRESS","approximateSecondsBeforeTimedOut":1}}
				Wait 7s`, c.seconds-31)
			s.expect("COMPLETED", "a=TIMED_OUT")
		})
	}
}

func retries(failure string, n int) string {
	return fmt.Sprintf(`{"failureType":%q,"numberOfRetries":%d}`, failure, n)
}

func retryConfig(criteria ...string) string {
	return `"jobExecutionsRetryConfig":{"criteriaList":[` + strings.Join(criteria, ",") + `]}`
}

// Each outcome but the last is followed by another attempt.
func TestRetries(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		criteria []string
		outcomes string
	}{
		{nil, "FAILED"},
		{[]string{retries("FAILED", 0)}, "FAILED"},
		{[]string{retries("FAILED", 2)}, "FAILED FAILED FAILED"},
		{[]string{retries("FAILED", 2)}, "FAILED SUCCEEDED"},
		{[]string{retries("FAILED", 2)}, "TIMED_OUT"},
		{[]string{retries("TIMED_OUT", 1)}, "TIMED_OUT TIMED_OUT"},
		{[]string{retries("TIMED_OUT", 1)}, "FAILED"},
		{[]string{retries("ALL", 2)}, "FAILED TIMED_OUT FAILED"},
		{[]string{retries("ALL", 2)}, "REJECTED"},
		{[]string{retries("FAILED", 1), retries("TIMED_OUT", 1)}, "TIMED_OUT FAILED FAILED"},
	} {
		run(t, fmt.Sprint(c), func(s site) {
			s.create("j", "thing/a", oneMinute, retryConfig(c.criteria...))
			outcomes := strings.Fields(c.outcomes)
			for i, outcome := range outcomes {
				s.expect("IN_PROGRESS", "a=QUEUED")
				s.Script(`GetExecution {$AJ} -> {"execution":{"executionNumber":%d,
						"versionNumber":1,"statusDetails":null,"startedAt":null}}
					UpdateJobExecution {$AJ,"status":"IN_PROGRESS","statusDetails":{"x":"1"}}`, i+1)
				if outcome == "TIMED_OUT" {
					s.Wait(65 * time.Second)
				} else {
					s.report("a", outcome)
				}
				s.Wait(time.Second)
			}
			s.expect("COMPLETED", "a="+outcomes[len(outcomes)-1])
		})
	}
}

func TestAThingIsToldOfItsExecutions(t *testing.T) {
	t.Parallel()
	run(t, "in the order of their start and their creation", func(s site) {
		device, _ := s.Connect("a", "", "")
		device.Subscribe("$aws/things/a/jobs/+", 0)
		const create = `CreateJob {"jobId":%q,"targets":["thing/a"],"document":"{}"}`
		const update = `UpdateJobExecution {"thingName":"a","jobId":%q,"status":%q}`
		for _, c := range []struct{ request, notify, next string }{
			{
				fmt.Sprintf(create, "z"), `{"jobs":{"QUEUED":[{"jobId":"z"}]}}`,
				`{"execution":{"jobId":"z","status":"QUEUED","jobDocument":{}}}`,
			},
			{fmt.Sprintf(create, "y"), `{"jobs":{"QUEUED":[{"jobId":"z"},{"jobId":"y"}]}}`, ""},
			{fmt.Sprintf(update, "y", "IN_PROGRESS"), "", `{"execution":{"jobId":"y"}}`},
			{fmt.Sprintf(update, "y", "IN_PROGRESS"), "", ""},
			{
				fmt.Sprintf(update, "z", "REJECTED"),
				`{"jobs":{"QUEUED":null,"IN_PROGRESS":[{"jobId":"y"}]}}`, "",
			},
			{
				`DeleteJob {"jobId":"y","force":true}`, `{"jobs":{"IN_PROGRESS":null}}`,
				`{"execution":null}`,
			},
		} {
			s.Script("%s\nWait 1s", c.request)
			want := map[string]string{"notify": c.notify, "notify-next": c.next}
			for _, m := range device.Ping() {
				topic := strings.TrimPrefix(string(m.Topic), "$aws/things/a/jobs/")
				if want[topic] == "" || !s.Matches(m.Payload, want[topic]) {
					s.Fatalf("%s: %s has %s, want %q", c.request, topic, m.Payload, want[topic])
				}
				delete(want, topic)
			}
			if missing := want["notify"] + want["notify-next"]; missing != "" {
				s.Fatalf("%s: no message has %s", c.request, missing)
			}
		}
	})
}

func TestAThingHasALimitedNumberOfPendingExecutions(t *testing.T) {
	t.Parallel()
	run(t, "the 101st is rejected", func(s site) {
		for i := range 100 {
			s.Script(`CreateJob {"jobId":"j%d","targets":["thing/a"],"document":"{}"}`, i)
		}
		s.Wait(time.Second)
		s.create("j", "thing/a")
		s.has("REJECTED")
		s.Script(`GetPendingJobExecutions {"thingName":"a"} -> {"queuedJobs":[%s]}`,
			strings.Join(slices.Repeat([]string{"{}"}, 100), ","))
	})
}

func TestErrorCodesOfMQTTRequests(t *testing.T) {
	t.Parallel()
	run(t, "in turn", func(s site) {
		s.create("j", "thing/a")
		for _, c := range []struct{ path, request, want string }{
			{"j/update", `{`, `{"code":"InvalidJson"}`},
			{"j/undo", `{}`, `{"code":"InvalidTopic"}`},
			{"k/get", `{"clientToken":"t"}`, `{"code":"ResourceNotFound","clientToken":"t"}`},
			{"start-next", `{"stepTimeoutInMinutes":10081}`, `{"code":"InvalidRequest"}`},
			{
				"j/update", `{"status":"FAILED","expectedVersion":2}`,
				`{"code":"VersionMismatch","executionState":{"status":"QUEUED","versionNumber":1}}`,
			},
			{"j/update", `{"status":"FAILED","thingName":"b"}`, `{"code":null}`},
			{
				"j/update", `{"status":"SUCCEEDED"}`,
				`{"code":"InvalidStateTransition","executionState":{"status":"FAILED"}}`,
			},
		} {
			got, accepted := s.Jobs.Serve(s.Call, "a", c.path, []byte(c.request))
			if !s.Matches(got, c.want) || accepted != s.Matches(got, `{"code":null}`) {
				s.Errorf("%s %s: %s (accepted: %v), want %s", c.path, c.request, got, accepted,
					c.want)
			}
		}
	})
}
