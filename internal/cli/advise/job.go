package advise

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/mqtt"
)

var jobRequest = lazyregexp.New(
	`^(\$aws/things/[^/]{1,128})/jobs/(?:(get|start-next)|([^/]{1,64})/(get|update))$`)

// execution is the execution of the test's job.
type execution struct {
	thing      string // the prefix of its topics
	id, status string
	document   json.RawMessage
	details    fields
	version    int
	queuedAt   int64
}

func (e *execution) pending() bool {
	return e != nil && (e.status == "QUEUED" || e.status == "IN_PROGRESS")
}

func executesJob(t *trial) (outcome, error) {
	if err := t.connect(); err != nil {
		return outcome{}, err
	}
	thing, err := t.thingTopic()
	if err != nil {
		return outcome{}, err
	}
	now := time.Now().Unix()
	e := &execution{
		thing: thing, id: fmt.Sprint("advise-", now), status: "QUEUED",
		document: json.RawMessage(t.jobDocument), version: 1, queuedAt: now,
	}
	t.job = e
	what := fmt.Sprintf("the status SUCCEEDED on %q", thing+"/jobs/"+e.id+"/update")
	err = t.await(what, func(p mqtt.Packet) bool {
		// The device learns of the job as if it were created just after it subscribed.
		for name, event := range map[string]fields{
			"/jobs/notify":      {"jobs": fields{e.status: []fields{e.summary()}}},
			"/jobs/notify-next": {"execution": e.full()},
		} {
			if e.status == "QUEUED" && subscribesTo(p, thing+name) {
				t.reply(thing+name, event, "")
			}
		}
		return !e.pending()
	})
	if e.status != "SUCCEEDED" {
		details, _ := json.Marshal(e.details) // it came from JSON
		return fail("the device ended the job as %s, with the details %.200q: --job-document "+
			"sets what it is asked to do", e.status, details), err
	}
	return pass("the device completed the job"), err
}

// serveJobs answers a message if it is a request about jobs. The answer needs no subscription.
func (t *trial) serveJobs(name string, payload []byte) {
	match := jobRequest.FindStringSubmatch(name)
	if match == nil {
		return
	}
	e, request := t.job, object(string(payload))
	if e != nil && e.thing != match[1] {
		e = nil
	}
	answer, code := fields{}, "InvalidJson"
	if request != nil || len(payload) == 0 {
		answer, code = e.serve(match[2]+match[4], match[3], request)
	}
	end := "/accepted"
	if code != "" {
		t.note = fmt.Sprintf("; %.200q was rejected: %s", name, code)
		end, answer["code"], answer["message"] = "/rejected", code, code
	}
	token, _ := request["clientToken"].(string)
	t.publish(name+end, 0, stamped(answer, token))
}

// serve returns the answer to a request, and an error code if it is rejected. e is nil if the
// thing has no job. id is empty for a request about all jobs.
func (e *execution) serve(verb, id string, request fields) (answer fields, code string) {
	switch {
	case verb == "get" && id == "":
		answer = fields{"queuedJobs": []fields{}, "inProgressJobs": []fields{}}
		if e.pending() && e.status == "QUEUED" {
			answer["queuedJobs"] = []fields{e.summary()}
		} else if e.pending() {
			answer["inProgressJobs"] = []fields{e.summary()}
		}
		return answer, ""
	case verb == "start-next", verb == "get" && id == "$next":
		if !e.pending() {
			return fields{}, ""
		}
		if verb == "start-next" && e.status == "QUEUED" {
			e.set("IN_PROGRESS", request)
		}
	case e == nil || id != e.id:
		return fields{}, "ResourceNotFound"
	case verb == "update":
		return e.update(request)
	}
	return fields{"execution": e.full()}, ""
}

func (e *execution) update(request fields) (answer fields, code string) {
	status, _ := request["status"].(string)
	if !slices.Contains([]string{"IN_PROGRESS", "SUCCEEDED", "FAILED", "REJECTED"}, status) {
		return fields{}, "InvalidRequest"
	}
	// Devices send the version as a number or as a string.
	if v := request["expectedVersion"]; v != nil && fmt.Sprint(v) != fmt.Sprint(e.version) {
		return fields{"executionState": e.state()}, "VersionMismatch"
	}
	e.set(status, request)
	answer = fields{}
	if request["includeJobExecutionState"] == true {
		answer["executionState"] = e.state()
	}
	if request["includeJobDocument"] == true {
		answer["jobDocument"] = e.document
	}
	return answer, ""
}

func (e *execution) set(status string, request fields) {
	e.status = status
	e.version++
	if details, ok := request["statusDetails"].(fields); ok {
		e.details = details
	}
}

func (e *execution) summary() fields {
	return fields{
		"jobId": e.id, "executionNumber": 1, "versionNumber": e.version,
		"queuedAt": e.queuedAt, "lastUpdatedAt": time.Now().Unix(),
	}
}

func (e *execution) state() fields {
	state := fields{"status": e.status, "versionNumber": e.version}
	if e.details != nil {
		state["statusDetails"] = e.details
	}
	return state
}

func (e *execution) full() fields {
	all := merge(e.summary(), e.state())
	all["jobDocument"] = e.document
	return all
}
