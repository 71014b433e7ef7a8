package things_test

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/cluster/sharded"
	"github.com/uniomq/unio/internal/lib/keyring"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/jobs"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shadow"
	"github.com/uniomq/unio/internal/things/shard"
)

func TestAJobByMQTT(t *testing.T) {
	t.Parallel()
	const topics = "$aws/things/lamp/jobs/"
	s := start(t)
	c := s.connect("lamp", "", topics+"notify", topics+"notify-next")
	ask := func(path, payload string, want ...string) {
		t.Helper()
		c.Publish(topics+path, payload, 0)
		s.gets(c, want...)
	}
	ask("start-next", `{"clientToken":"t"}`, `start-next/accepted {"clientToken":"t","timestamp":`)
	s.script(`POST /things/lamp
		PUT /jobs/a {"targets":["thing/none"],"document":"{}"} => 404
		PUT /jobs/a {"targets":["thing/lamp"],"document":"x"} => 400
		PUT /jobs/a {"targets":["thing/lamp"],"document":"{\"n\":1}"}`)
	s.gets(c, `notify {"jobs":{"QUEUED":[{..."jobId":"a"`, `notify-next {"execution":{..."jobDocument":{"n":1}`)
	s.script(`PUT /jobs/b {"targets":["thing/lamp"],"document":"{}"}`)
	s.gets(c, `notify ..."jobId":"a"..."jobId":"b"`)
	ask("b/update", `{"status":"IN_PROGRESS","statusDetails":{"k":"v"},"expectedVersion":"1"}`,
		`notify-next ..."jobId":"b"`, "b/update/accepted")
	ask("get", "", `get/accepted {"inProgressJobs":[{..."b"..."queuedJobs":[{..."a"`)
	ask("$next/get", "{}", `$next/get/accepted ..."statusDetails":{"k":"v"}..."versionNumber":2`)
	ask("b/update", `{"status":"FAILED","expectedVersion":1}`,
		`rejected {"code":"VersionMismatch","executionState":{"status":"IN_PROGRESS"`)
	ask("b/update", `{"status":"QUEUED"}`, `rejected {"code":"InvalidRequest"`)
	ask("b/update", "{", `rejected {"code":"InvalidJson"`)
	ask("c/get", "", `rejected {"code":"ResourceNotFound"`)
	ask("b/other", "", `rejected {"code":"InvalidTopic"`)
	s.script(`PUT /things/lamp/jobs/b/cancel => 409
		PUT /jobs/b/cancel?force=true {"comment":"no"}`)
	s.gets(c, "notify ", `notify-next ..."jobId":"a"`)
	ask("b/update", `{"status":"SUCCEEDED"}`, `rejected {"code":"InvalidStateTransition"`)
	s.has(s.get("/thing-jobs"), `"counts":{"QUEUED":1}..."status":"CANCELED"`)
	s.script(`GET /things/lamp/jobs/b => "forceCanceled":true
		GET /jobs/b/things?status=CANCELED => thing/lamp
		GET /jobs?status=CANCELED => "jobId":"b"
		GET /jobs/a/job-document => {\"n\":1}
		DELETE /jobs/a => 409 InvalidStateTransitionException
		DELETE /jobs/a?force=true
		GET /jobs/a ~> 404`)
	s.gets(c, `notify {"jobs":{}`, `notify-next {"timestamp"`)
}

// lab has the services without a server, on a fake clock. The group g has the things t0 to t9.
type lab struct {
	*site
	call     iot.Call
	shards   *shard.Service
	registry *registry.Registry
	jobs     *jobs.Jobs
	shadows  *shadow.Shadows
}

func inLab(t *testing.T, test func(*lab)) {
	t.Helper()
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b, mailboxes := broker.Make(), broker.NewService("things", shadow.ShardOf)
		s := shard.New(slog.New(slog.DiscardHandler), b,
			sharded.New(b, fanout.New(nil, nil)))
		r := registry.New(s, new(keyring.Ring))
		r.Changed = func(iot.Call, string) error { return nil }
		l := &lab{&site{TB: t}, iot.Call{Context: t.Context()}, s, r, jobs.New(s, r), shadow.New(s)}
		l.check(b.Start(broker.Options{}))
		s.Start(mailboxes, l.shadows.Handle)
		defer func() {
			s.Close()
			l.check(b.Shutdown(t.Context()))
		}()
		call(l, r.CreateThingGroup, `{"thingGroupName":"g"}`)
		for i := range 10 {
			l.add(fmt.Sprint("t", i))
		}
		test(l)
	})
}

func call[I any](l *lab, operation func(iot.Call, *I) (iot.Object, error), input string) string {
	l.Helper()
	in := new(I)
	l.check(iot.Decode([]byte(input), in))
	out, err := operation(l.call, in)
	l.check(err)
	return fmt.Sprint(out)
}

func (l *lab) add(thing string) {
	call(l, l.registry.CreateThing, `{"thingName":"`+thing+`"}`)
	call(l, l.registry.AddThingToThingGroup, `{"thingGroupName":"g","thingName":"`+thing+`"}`)
}

func (l *lab) create(settings string) {
	call(l, l.jobs.CreateJob, `{"jobId":"j","document":"{}","targets":["thinggroup/g"],`+settings+"}")
}

func (l *lab) report(status string, things ...string) {
	for _, thing := range things {
		call(l, l.jobs.UpdateJobExecution, `{"jobId":"j","thingName":"`+thing+`","status":`+status+"}")
	}
}

// after expects the status and the counts of the job after some time.
func (l *lab) after(d time.Duration, want string) {
	l.Helper()
	<-time.After(d)
	job, err := jobs.Records.Require(l.shards, l.call, "job", "j")
	l.check(err)
	counts, err := l.jobs.Count(l.call, "j")
	l.check(err)
	l.has(job.Status+" "+fmt.Sprint(counts), strings.Replace(want, " ", " map[", 1)+"]")
}

func TestARolloutKeepsItsRateAndItsSnapshot(t *testing.T) {
	inLab(t, func(l *lab) {
		l.create(`"jobExecutionsRolloutConfig":{"maximumPerMinute":4,"exponentialRate":{
			"baseRatePerMinute":2,"incrementFactor":3,
			"rateIncreaseCriteria":{"numberOfSucceededThings":2}}}`)
		l.after(50*time.Second, "IN_PROGRESS QUEUED:2")
		l.add("t99")
		l.report(`"SUCCEEDED"`, "t0", "t1")
		l.after(time.Minute, "IN_PROGRESS QUEUED:4 SUCCEEDED:2")
		l.after(2*time.Minute, "IN_PROGRESS QUEUED:8 SUCCEEDED:2")
		l.report(`"REJECTED"`, "t2", "t3", "t4", "t5", "t6", "t7", "t8")
		call(l, l.registry.DeleteThing, `{"thingName":"t9"}`)
		l.after(2*time.Second, "COMPLETED REJECTED:7 REMOVED:1 SUCCEEDED:2")
	})
}

func TestNoThingStartsAJobThatIsCanceled(t *testing.T) {
	inLab(t, func(l *lab) {
		l.create(`"targetSelection":"SNAPSHOT"`)
		l.after(2*time.Second+time.Millisecond, "IN_PROGRESS QUEUED:10")
		call(l, l.jobs.CancelJob, `{"jobId":"j"}`)
		got := call(l, l.jobs.StartNextPendingJobExecution, `{"thingName":"t0"}`)
		if got != "map[]" {
			l.Errorf("it starts %s", got)
		}
		l.has(call(l, l.jobs.GetExecution, `{"thingName":"t2","jobId":"j"}`), "status:CANCELED")
		_, err := l.jobs.UpdateJobExecution(l.call,
			&jobs.Request{Thing: "t1", Job: "j", Status: jobs.InProgress})
		if !iot.Is(err, iot.InvalidTransition) {
			l.Errorf("an update: %v", err)
		}
		l.after(2*time.Second, "CANCELED CANCELED:10")
	})
}

func TestJobsOfOneSecondStartInTheOrderOfTheirCreation(t *testing.T) {
	inLab(t, func(l *lab) {
		ids := []string{"stop", "install", "boot"}
		for _, id := range ids {
			call(l, l.jobs.CreateJob, `{"jobId":"`+id+`","document":"{}","targets":["thing/t0"]}`)
			<-time.After(10 * time.Millisecond)
		}
		<-time.After(2 * time.Second)
		for _, id := range ids {
			l.has(call(l, l.jobs.StartNextPendingJobExecution, `{"thingName":"t0"}`), "jobId:"+id)
			call(l, l.jobs.UpdateJobExecution,
				`{"jobId":"`+id+`","thingName":"t0","status":"SUCCEEDED"}`)
		}
	})
}

func TestTimeoutsRetriesAndTheAbortThreshold(t *testing.T) {
	inLab(t, func(l *lab) {
		l.create(`"timeoutConfig":{"inProgressTimeoutInMinutes":3},
			"jobExecutionsRetryConfig":{"criteriaList":[{"failureType":"FAILED",
			"numberOfRetries":1}]},
			"abortConfig":{"criteriaList":[{"failureType":"ALL","action":"CANCEL",
				"thresholdPercentage":40,"minNumberOfExecutedThings":5}]}`)
		l.after(2*time.Second, "IN_PROGRESS QUEUED:10")
		l.report(`"FAILED"`, "t0", "t1", "t1")
		l.has(call(l, l.jobs.DescribeJobExecution, `{"jobId":"j","thingName":"t0"}`),
			"executionNumber:2...status:QUEUED")
		l.report(`"IN_PROGRESS","stepTimeoutInMinutes":1`, "t2")
		l.report(`"IN_PROGRESS"`, "t3")
		l.after(70*time.Second, "IN_PROGRESS FAILED:1 IN_PROGRESS:1 QUEUED:7 TIMED_OUT:1")
		l.report(`"IN_PROGRESS"`, "t4")
		l.after(2*time.Minute, "CANCELED CANCELED:6 FAILED:1 IN_PROGRESS:1 TIMED_OUT:2")
		l.report(`"FAILED"`, "t4")
		l.after(time.Second, "CANCELED CANCELED:6 FAILED:2 TIMED_OUT:2")
	})
}

func TestAContinuousJobFollowsItsGroup(t *testing.T) {
	inLab(t, func(l *lab) {
		l.create(`"targetSelection":"CONTINUOUS"`)
		l.after(2*time.Second, "IN_PROGRESS QUEUED:10")
		l.add("new")
		call(l, l.registry.RemoveThingFromThingGroup, `{"thingGroupName":"g","thingName":"t0"}`)
		l.after(0, "IN_PROGRESS QUEUED:10 REMOVED:1")
		l.add("t0")
		l.after(0, "IN_PROGRESS QUEUED:11")
		l.report(`"SUCCEEDED"`, "t1")
		call(l, l.registry.DeleteThing, `{"thingName":"t1"}`)
		l.add("t1") // a replacement
		l.after(0, "IN_PROGRESS QUEUED:11")
	})
}

func TestATokenEndsAfterAnHourWhileADeletedShadowCountsOn(t *testing.T) {
	inLab(t, func(l *lab) {
		do := func(operation string) string {
			text, err := l.shadows.Do(l.call, shadow.Request{
				Thing: "t", Name: "n", Operation: operation, Payload: []byte(`{"state":{}}`),
			})
			l.check(err)
			return string(text)
		}
		made, err := l.registry.Register(l.call, selfSigned(l.site, "", time.Hour).Cert,
			registry.Pending, "token")
		l.check(err)
		do(shadow.Update)
		do(shadow.Delete)
		<-time.After(59 * time.Minute)
		claim := func(thing string) error {
			_, err := l.registry.Claim(l.call, made["certificateId"].(string), "token",
				&registry.TokenUse{Thing: thing}, "")
			return err
		}
		l.check(claim("t0"))
		l.has(call(l, l.registry.ListPrincipalThings,
			fmt.Sprintf(`{"principal":%q}`, made["certificateArn"])), "things:[]")
		l.has(fmt.Sprint(claim("t1")), "another thing")
		call(l, l.registry.AttachThingPrincipal, // the provisioning gets no further
			fmt.Sprintf(`{"thingName":"t0","principal":%q}`, made["certificateArn"]))
		<-time.After(3 * time.Minute)
		l.has(call(l, l.registry.ListCertificates, "{}"), "certificates:[]")
		l.has(call(l, l.registry.ListThingPrincipals, `{"thingName":"t0"}`), "principals:[]")
		l.has(do(shadow.Update), `"version":2`)
	})
}

func TestAContinuousJobReachesTheSuccessorOfAThingThatItNames(t *testing.T) {
	inLab(t, func(l *lab) {
		call(l, l.jobs.CreateJob,
			`{"jobId":"j","document":"{}","targets":["thing/t0"],"targetSelection":"CONTINUOUS"}`)
		l.after(2*time.Second, "IN_PROGRESS QUEUED:1")
		l.report(`"SUCCEEDED"`, "t0")
		call(l, l.registry.DeleteThing, `{"thingName":"t0"}`)
		call(l, l.registry.CreateThing, `{"thingName":"t0"}`)
		l.after(0, "IN_PROGRESS QUEUED:1")
	})
}

func TestAThingThatIsDeletedBeforeItsTurnIsCountedAndMayBeReplaced(t *testing.T) {
	inLab(t, func(l *lab) {
		call(l, l.jobs.CreateJob,
			`{"jobId":"j","document":"{}","targets":["thing/t0"],"targetSelection":"CONTINUOUS"}`)
		call(l, l.registry.DeleteThing, `{"thingName":"t0"}`)
		l.after(2*time.Second, "IN_PROGRESS REMOVED:1")
		call(l, l.registry.CreateThing, `{"thingName":"t0"}`)
		l.after(0, "IN_PROGRESS QUEUED:1")
	})
}

func TestTheIDOfADeletedJobIsFreeWhenItsExecutionsAreGone(t *testing.T) {
	inLab(t, func(l *lab) {
		l.create(`"description":"first"`)
		l.after(2*time.Second, "IN_PROGRESS QUEUED:10")
		_, err := l.jobs.DeleteJob(l.call, &jobs.Deletion{JobID: jobs.JobID{ID: "j"}, Force: true})
		l.check(err)
		again := new(jobs.NewJob)
		l.check(iot.Decode([]byte(`{"jobId":"j","document":"{}","targets":["thing/t0"]}`), again))
		_, err = l.jobs.CreateJob(l.call, again)
		l.has(fmt.Sprint(err), "is being deleted")
		time.Sleep(10 * time.Second)
		_, err = l.jobs.CreateJob(l.call, again)
		l.check(err)
	})
}
