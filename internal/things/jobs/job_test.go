package jobs_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A job for four things gets into a status, and then gets a request. At first a has succeeded, b is
// in progress, and the others are queued.
func TestTransitionsOfAJob(t *testing.T) {
	t.Parallel()
	const (
		cancel, forceCancel = `CancelJob {"jobId":"j"}`, `CancelJob {"jobId":"j","force":true}`
		remove, forceRemove = `DeleteJob {"jobId":"j"}`, `DeleteJob {"jobId":"j","force":true}`
		create              = `CreateJob {"jobId":"j","targets":["thing/d"],"document":"{}"}`
		exists              = " -> ResourceAlreadyExists"

		running  = "a=SUCCEEDED b=IN_PROGRESS c=QUEUED d=QUEUED"
		canceled = "a=SUCCEEDED b=IN_PROGRESS c=CANCELED d=CANCELED"
		forced   = "a=SUCCEEDED b=CANCELED c=CANCELED d=CANCELED"
		ended    = "a=SUCCEEDED b=FAILED c=FAILED d=FAILED"
		deleted  = ""
	)
	for _, c := range []struct{ from, request, to, executions string }{
		{"IN_PROGRESS", cancel, "CANCELED", canceled},
		{"IN_PROGRESS", forceCancel, "CANCELED", forced},
		{"IN_PROGRESS", remove + " -> InvalidStateTransition", "IN_PROGRESS", running},
		{"IN_PROGRESS", forceRemove, deleted, ""},
		{"IN_PROGRESS", create + exists, "IN_PROGRESS", running},
		{"CANCELED", cancel, "CANCELED", canceled},
		{"CANCELED", forceCancel, "CANCELED", forced},
		{"CANCELED", remove, deleted, ""},
		{"CANCELED", create + exists, "CANCELED", canceled},
		{"COMPLETED", cancel + " -> InvalidRequest", "COMPLETED", ended},
		{"COMPLETED", forceCancel + " -> InvalidRequest", "COMPLETED", ended},
		{"COMPLETED", remove, deleted, ""},
		{"COMPLETED", create + exists, "COMPLETED", ended},
		{"DELETION_IN_PROGRESS", forceCancel + " -> InvalidRequest", deleted, ""},
		{"DELETION_IN_PROGRESS", create + exists, deleted, ""},
		{deleted, cancel + " -> ResourceNotFound", deleted, ""},
		{deleted, remove + " -> ResourceNotFound", deleted, ""},
		{deleted, create, "IN_PROGRESS", "d=QUEUED"},
	} {
		run(t, c.from+" "+c.request, func(s site) {
			s.create("j", "thinggroup/g")
			s.report("a", "SUCCEEDED")
			s.report("b", "IN_PROGRESS")
			switch c.from {
			case "CANCELED":
				s.Script(cancel + "\nWait 1s")
			case "COMPLETED":
				for _, thing := range []string{"b", "c", "d"} {
					s.report(thing, "FAILED")
				}
				s.Wait(time.Second)
			case "DELETION_IN_PROGRESS":
				s.Script(forceRemove)
			case deleted:
				s.Script(forceRemove + "\nWait 1s")
			}
			if c.from != deleted {
				s.Script(`DescribeJob {"jobId":"j"} -> {"job":{"status":%q}}`, c.from)
			}
			s.Script("%s\nWait 1s", c.request)
			if c.to != deleted {
				s.expect(c.to, c.executions)
				return
			}
			s.Script(`DescribeJob {"jobId":"j"} -> ResourceNotFound
				GetJobDocument {"jobId":"j"} -> ResourceNotFound
				DescribeJobExecution {$AJ} -> ResourceNotFound
				ListJobExecutionsForThing {"thingName":"b"} -> {"executionSummaries":[]}`)
		})
	}
}

// No time passes after the request, so the job has not reached its executions yet.
func TestADeviceGetsNoJobThatHasJustEnded(t *testing.T) {
	t.Parallel()
	for _, request := range []string{
		`CancelJob {"jobId":"j"}`, `DeleteJob {"jobId":"j","force":true}`,
	} {
		run(t, request, func(s site) {
			s.create("j", "thinggroup/g")
			s.Script(`%s
				StartNextPendingJobExecution {"thingName":"a"} -> {"execution":null}
				GetExecution {"thingName":"b","jobId":"$next"} -> {"execution":null}
				GetPendingJobExecutions {"thingName":"c"} -> {"queuedJobs":[]}`, request)
		})
	}
}

func TestAnExecutionOfACanceledJobGoesOnWithoutRetries(t *testing.T) {
	t.Parallel()
	for _, outcome := range []string{"SUCCEEDED", "FAILED", "TIMED_OUT"} {
		run(t, outcome, func(s site) {
			s.create("j", "thing/a", oneMinute, retryConfig(retries("ALL", 1)))
			s.report("a", "IN_PROGRESS")
			s.Script(`CancelJob {"jobId":"j"}`)
			if outcome != "TIMED_OUT" {
				s.report("a", outcome)
			}
			s.Wait(65 * time.Second)
			s.expect("CANCELED", "a="+outcome)
		})
	}
}

// Of four things, a reports a status and b another one.
func TestAbortCriteria(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		failure        string
		percent, least int
		a, b           string
		aborts         bool
	}{
		{"FAILED", 50, 4, "FAILED", "FAILED", true},
		{"FAILED", 51, 4, "FAILED", "FAILED", false},
		{"FAILED", 50, 5, "FAILED", "FAILED", false},
		{"FAILED", 50, 1, "FAILED", "REJECTED", false},
		{"REJECTED", 25, 1, "IN_PROGRESS", "REJECTED", true},
		{"TIMED_OUT", 25, 1, "FAILED", "REJECTED", false},
		{"ALL", 50, 1, "FAILED", "REJECTED", true},
		{"ALL", 50, 1, "FAILED", "SUCCEEDED", false},
	} {
		for _, selection := range []string{`"targetSelection":"SNAPSHOT"`, continuous} {
			run(t, fmt.Sprint(c, selection), func(s site) {
				s.create("j", "thinggroup/g", selection, fmt.Sprintf(`"abortConfig":{"criteriaList":
					[{"action":"CANCEL","failureType":%q,"thresholdPercentage":%d,
					"minNumberOfExecutedThings":%d}]}`, c.failure, c.percent, c.least))
				s.report("a", c.a)
				s.report("b", c.b)
				s.Wait(time.Second)
				reported := "a=" + c.a + " b=" + c.b
				if c.aborts {
					s.expect("CANCELED", reported+" c=CANCELED d=CANCELED")
				} else {
					s.expect("IN_PROGRESS", reported+" c=QUEUED d=QUEUED")
				}
			})
		}
	}
}

func TestEachEndIsOneEvent(t *testing.T) {
	t.Parallel()
	const fail = `UpdateJobExecution {$AJ,"status":"FAILED"}`
	for script, want := range map[string]string{
		fail:                                   "jobExecution/j/failed job/j/completed",
		`CancelJob {"jobId":"j"}`:              "jobExecution/j/canceled job/j/canceled",
		`DeleteJob {"jobId":"j","force":true}`: "job/j/deleted",
		`DeleteThing {"thingName":"a"}`:        "jobExecution/j/removed job/j/completed",
	} {
		run(t, want, func(s site) {
			watcher, _ := s.Connect("watcher", "", "")
			watcher.Subscribe("$aws/events/+/j/+", 0)
			s.create("j", "thing/a")
			s.Script("%s\nWait 5s", script)
			var got []string
			for _, m := range watcher.Ping() {
				got = append(got, strings.TrimPrefix(string(m.Topic), "$aws/events/"))
			}
			if strings.Join(got, " ") != want {
				s.Errorf("the events are %v", got)
			}
		})
	}
}

func TestAWrongJobIsNotCreated(t *testing.T) {
	t.Parallel()
	run(t, "in turn", func(s site) {
		for members, want := range map[string]string{
			`"jobId":"a b"`:              invalid,
			`"targets":[]`:               invalid,
			`"targets":["cert/a"]`:       invalid,
			`"targets":["thing/x"]`:      "ResourceNotFound",
			`"targets":["thinggroup/x"]`: "ResourceNotFound",
			`"document":"[]"`:            invalid,
			`"document":"{"`:             invalid,
			`"targetSelection":"ALL"`:    invalid,

			`"targets":["thing/a"` + strings.Repeat(`,"thing/a"`, 100) + `]`: invalid,
			`"document":"{` + strings.Repeat(" ", 32<<10-1) + `}"`:           invalid,
			`"timeoutConfig":{"inProgressTimeoutInMinutes":10081}`:           invalid,
			`"jobExecutionsRolloutConfig":{"maximumPerMinute":-1}`:           invalid,
			`"abortConfig":{"criteriaList":[{"failureType":"FAILED"}]}`:      invalid,
			retryConfig(retries("FAILED", 11)):                               invalid,
			retryConfig(retries("REJECTED", 1)):                              invalid,
		} {
			s.Script(`CreateJob {"jobId":"j","targets":["thing/a"],"document":"{}",%s} -> %s
				ListJobs {} -> {"jobs":[]}`, members, want)
		}
	})
}
