package jobs_test

import (
	"fmt"
	"testing"
	"time"
)

const threeRetries = `"jobExecutionsRetryConfig":
	{"criteriaList":[{"failureType":"ALL","numberOfRetries":3}]}`

// abortAtHalf aborts a job if two of the four things have a type of failure.
func abortAtHalf(failure string) string {
	return fmt.Sprintf(`"abortConfig":{"criteriaList":[{"action":"CANCEL","failureType":%q,
		"thresholdPercentage":50,"minNumberOfExecutedThings":1}]}`, failure)
}

func TestAFailedAttemptCountsForAnAbortWhileItIsRetried(t *testing.T) {
	t.Parallel()
	for _, failure := range []string{"FAILED", "ALL"} {
		run(t, failure, func(s site) {
			s.create("j", "thinggroup/g", threeRetries, abortAtHalf(failure))
			s.report("a", "FAILED")
			s.report("a", "FAILED")
			s.Wait(2 * time.Second)
			s.expect("IN_PROGRESS", "a=QUEUED b=QUEUED c=QUEUED d=QUEUED")
			s.report("a", "SUCCEEDED")
			s.report("b", "FAILED")
			s.report("b", "IN_PROGRESS")
			s.Wait(2 * time.Second)
			s.expect("IN_PROGRESS", "a=SUCCEEDED b=IN_PROGRESS c=QUEUED d=QUEUED")
			s.report("c", "FAILED")
			s.Wait(2 * time.Second)
			s.expect("CANCELED", "a=SUCCEEDED b=IN_PROGRESS c=CANCELED d=CANCELED")
		})
	}
	run(t, "another type of failure", func(s site) {
		s.create("j", "thinggroup/g", threeRetries, abortAtHalf("TIMED_OUT"))
		s.report("a", "FAILED")
		s.report("b", "FAILED")
		s.Wait(2 * time.Second)
		s.expect("IN_PROGRESS", "a=QUEUED b=QUEUED c=QUEUED d=QUEUED")
	})
}

func TestAThingThatHasFailedGetsAContinuousJobAgainWhenItReturns(t *testing.T) {
	t.Parallel()
	for status, want := range map[string]string{
		"FAILED": "QUEUED", "TIMED_OUT": "QUEUED", "REJECTED": "QUEUED",
		"SUCCEEDED": "SUCCEEDED", "CANCELED": "CANCELED",
	} {
		run(t, status, func(s site) {
			s.Script(`CreateThingGroup {"thingGroupName":"other"}`)
			s.reach(status)
			s.join("other", "a")
			s.has(status)
			s.leave("g", "a")
			s.has(status)
			s.join("g", "a")
			s.expect("IN_PROGRESS", "a="+want+" b=QUEUED c=QUEUED d=QUEUED")
			if want == "QUEUED" {
				s.report("a", "FAILED")
				s.leave("other", "a")
				s.Script(`DescribeJobExecution {$AJ}
					-> {"execution":{"status":"FAILED","executionNumber":2}}`)
			}
		})
	}
}
