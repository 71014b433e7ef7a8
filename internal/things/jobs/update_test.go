package jobs_test

import (
	"fmt"
	"testing"
	"time"
)

func TestUpdateJob(t *testing.T) {
	t.Parallel()
	run(t, "a new rate applies at once", func(s site) {
		s.create("j", "thinggroup/g", `"description":"kept"`, rollout(`"maximumPerMinute":1`))
		s.Script(`UpdateJob {"jobId":"j",%s,%s}
			Wait 2s
			DescribeJob {"jobId":"j"} -> {"job":{"description":"kept",
				"jobExecutionsRolloutConfig":{"maximumPerMinute":1000}}}
			StartNextPendingJobExecution {"thingName":"a"}
				-> {"execution":{"approximateSecondsBeforeTimedOut":null}}
			StartNextPendingJobExecution {"thingName":"d"}
				-> {"execution":{"approximateSecondsBeforeTimedOut":60}}`,
			rollout(`"maximumPerMinute":1000`), oneMinute)
	})
	run(t, "a continuous job gets retries and abort criteria", func(s site) {
		s.Script(`CreateThingGroup {"thingGroupName":"h"}`)
		s.join("h", "a")
		s.create("j", "thinggroup/h", continuous)
		s.report("a", "FAILED")
		s.Script(`Wait 5s
			UpdateJob {"jobId":"j",%s}
			DeleteJobExecution {$AJ,"executionNumber":1}`, threeRetries)
		s.leave("h", "a")
		s.join("h", "a")
		s.report("a", "FAILED")
		s.Wait(5 * time.Second)
		s.expect("IN_PROGRESS", "a=QUEUED")
		s.Script("UpdateJob {\"jobId\":\"j\",%s}\nWait 2s", abortAtHalf("FAILED"))
		s.expect("CANCELED", "a=CANCELED")
	})
	run(t, "refusals", func(s site) {
		s.create("j", "thinggroup/g")
		s.Script(`UpdateJob {"jobId":"none"} -> ResourceNotFound
			UpdateJob {"jobId":"j","presignedUrlConfig":{"expiresInSec":59}} -> InvalidRequest
			CancelJob {"jobId":"j"}
			UpdateJob {"jobId":"j","description":"late"} -> InvalidRequest`)
	})
}

func TestDeleteJobExecution(t *testing.T) {
	t.Parallel()
	run(t, "ended or forced", func(s site) {
		s.create("j", "thinggroup/g")
		s.report("b", "FAILED")
		s.Script(`DeleteJobExecution {$AJ,"executionNumber":1} -> InvalidStateTransition
			DeleteJobExecution {$AJ,"executionNumber":2,"force":true} -> ResourceNotFound
			DeleteJobExecution {$AJ,"executionNumber":0,"force":true} -> InvalidRequest
			DeleteJobExecution {$AJ,"executionNumber":1,"force":true}
			GetPendingJobExecutions {"thingName":"a"} -> {"queuedJobs":[]}
			DeleteJobExecution {"thingName":"b","jobId":"j","executionNumber":1}
			ListJobExecutionsForThing {"thingName":"b"} -> {"executionSummaries":[]}`)
		s.expect("IN_PROGRESS", "c=QUEUED d=QUEUED")
	})
}

func TestADeletionDoesNotAbortAJob(t *testing.T) {
	t.Parallel()
	run(t, "the things stay in the total", func(s site) {
		s.create("j", "thinggroup/g", abortAtHalf("FAILED"))
		s.report("a", "FAILED")
		for _, thing := range []string{"c", "d"} {
			s.report(thing, "SUCCEEDED")
			s.Script(`DeleteJobExecution {"thingName":%q,"jobId":"j","executionNumber":1}`, thing)
		}
		s.Wait(2 * time.Second)
		s.expect("IN_PROGRESS", "a=FAILED b=QUEUED")
		s.report("b", "FAILED")
		s.Wait(2 * time.Second)
		s.expect("CANCELED", "a=FAILED b=FAILED")
		s.Script(`DeleteJob {"jobId":"j"}
			Wait 3s`)
		s.create("j", "thing/a", abortAtHalf("FAILED"))
		s.report("a", "FAILED")
		s.Wait(2 * time.Second)
		s.expect("CANCELED", "a=FAILED")
	})
}

func TestOnlyAReturnToTheTargetsRepeatsADeletedExecution(t *testing.T) {
	t.Parallel()
	const (
		deletion = `DeleteJobExecution {$AJ,"executionNumber":1,"force":true}`
		others   = "b=QUEUED c=QUEUED d=QUEUED"
	)
	for _, status := range []string{"SUCCEEDED", "FAILED", "QUEUED"} {
		run(t, status, func(s site) {
			s.Script(`CreateThingGroup {"thingGroupName":"other"}`)
			s.reach(status)
			s.Script(deletion)
			s.join("other", "a")
			s.expect("IN_PROGRESS", others)
			s.Script(deletion + ` -> ResourceNotFound
				DescribeJobExecution {$AJ} -> ResourceNotFound`)
			s.leave("g", "a")
			s.join("g", "a")
			s.expect("IN_PROGRESS", "a=QUEUED "+others)
		})
		run(t, status+", deleted while outside", func(s site) {
			s.reach(status)
			s.leave("g", "a")
			s.Script(deletion)
			s.join("g", "a")
			s.has("QUEUED")
		})
	}
	run(t, "deleted after a return", func(s site) {
		s.Script(`CreateThingGroup {"thingGroupName":"other"}`)
		s.reach("SUCCEEDED")
		s.leave("g", "a")
		s.join("g", "a")
		s.Script(deletion)
		s.join("other", "a")
		s.expect("IN_PROGRESS", others)
	})
}

func TestAnExecutionThatIsNoLongerListedIsNotRepeated(t *testing.T) {
	t.Parallel()
	run(t, "after 100 others", func(s site) {
		s.Script(`CreateThingGroup {"thingGroupName":"other"}`)
		s.reach("SUCCEEDED")
		for i := range 100 {
			id := fmt.Sprint("k", i)
			s.create(id, "thing/a")
			s.Script(`UpdateJobExecution {"thingName":"a","jobId":%q,"status":"SUCCEEDED"}`, id)
		}
		s.Script(`ListJobExecutionsForThing {$AJ} -> {"executionSummaries":[]}`)
		s.join("other", "a")
		s.has("SUCCEEDED")
	})
}

func TestJobTemplates(t *testing.T) {
	t.Parallel()
	run(t, "a job copies a template, and a template a job", func(s site) {
		s.Define("$ARN", "arn:aws:iot:us-east-1:000000000000")
		s.Script(`CreateJobTemplate {"jobTemplateId":"t","description":"d"} -> InvalidRequest
			CreateJobTemplate {"jobTemplateId":"t","description":"d","document":"{\"n\":1}",%s,%s}
				-> {"jobTemplateArn":"$ARN:jobtemplate/t"}
			CreateJobTemplate {"jobTemplateId":"t","document":"{}"} -> Conflict
			CreateJob {"jobId":"j","targets":["thing/a"],"jobTemplateArn":"$ARN:jobtemplate/t",
				"timeoutConfig":{"inProgressTimeoutInMinutes":9}}
			DeleteJobTemplate {"jobTemplateId":"t"}
			DeleteJobTemplate {"jobTemplateId":"t"} -> ResourceNotFound
			CreateJob {"jobId":"k","targets":["thing/a"],"jobTemplateArn":"$ARN:jobtemplate/t"}
				-> ResourceNotFound
			DescribeJob {"jobId":"j"} -> {"job":{"jobTemplateArn":"$ARN:jobtemplate/t",
				"description":"d","timeoutConfig":{"inProgressTimeoutInMinutes":9}}}
			CreateJobTemplate {"jobTemplateId":"u","description":"e","jobArn":"$ARN:job/j"}
			DescribeJobTemplate {"jobTemplateId":"u"} -> {"document":"{\"n\":1}",
				"jobExecutionsRetryConfig":{"criteriaList":[{"numberOfRetries":3}]},
				"timeoutConfig":{"inProgressTimeoutInMinutes":9},"targetSelection":null}
			ListJobTemplates {} -> {"jobTemplates":[{"jobTemplateId":"u","description":"e"}]}`,
			oneMinute, threeRetries)
		s.Check(s.Jobs.Purge(s.Call))
		s.Script(`ListJobTemplates {} -> {"jobTemplates":[]}`)
	})
}
