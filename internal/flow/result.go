package flow

import (
	"errors"
	"fmt"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/mode"
	"github.com/uniomq/unio/store"
)

// resultTopics is how the topics begin on which stages give their results to their actions. The
// broker lets no client publish or subscribe there. Each action subscribes to the topic of its flow
// even without a mode, so that no result is lost while a mode is added or removed.
const resultTopics = "$flow/results/"

func resultTopic(flow string) string { return resultTopics + ownerOf(flow) + "/" + shortName(flow) }

func isResultTopic(name string) bool { return strings.HasPrefix(name, resultTopics) }

func (f *running) resultMessage(encoded []byte) *store.Message {
	return &store.Message{Topic: f.results, Payload: encoded, QoS: 1, Origin: store.OriginFlow}
}

// isStage reports whether the runner is that of the flow's stage, and not of an action.
func (r *runner) isStage() bool { return r.f.stage != nil && r.f.stage.r == r }

// readsResults reports whether the runner is an action that gets its messages from a stage.
func (r *runner) readsResults() bool { return r.f.stage != nil && r.f.stage.r != r }

// isResult reports whether a message is from the flow's stage, for this action.
func (r *runner) isResult(m *store.Message) bool {
	return m.ClientID == "" && m.Topic == r.f.results && !r.isStage()
}

// matchResult is match for what can only be a result, or nothing for this runner.
func (r *runner) matchResult(m *store.Message) bool {
	if !r.isResult(m) {
		return false
	}
	r.status.matched.Add(1)
	r.status.passed.Add(1)
	return true
}

// A result is what a job has from the stage of its flow.
type result struct {
	mode.Result
	encoded []byte
	isWhole bool  // job.m has its payload
	err     error // why it cannot be read
}

// unwrap replaces the message of a job by the one that it stands for, if it is a dead letter that
// is sent again, or a result.
func (r *runner) unwrap(j *job) {
	switch m := j.delivery.Message; {
	case r.isRetry(m):
		j.again(r.f.mount)
	case r.isResult(m):
		j.result = &result{encoded: m.Payload}
	}
	if j.result == nil {
		return
	}
	j.result.Result, j.result.err = mode.ParseResult(j.result.encoded)
	if j.result.err != nil {
		return
	}
	j.m, j.result.isWhole = r.f.MessageOf(&j.result.Result, r.f.mount)
	if j.result.Shape == mode.Unprocessed {
		j.result = nil
	}
}

// checkShape returns an error if the templates of the flow are written for other results.
func (f *running) checkShape(queued mode.Shape) error {
	wanted := mode.Selected
	if f.Mode != nil {
		wanted = f.Mode.Shape()
	}
	if queued == wanted {
		return nil
	}
	return errOtherShape
}

var errOtherShape = errors.New("it was queued before the mode of the flow was changed, and " +
	"lacks the fields that the action now expects: change the mode back to retry it")

// applyResult is apply for a job with a result.
func (w *worker) applyResult(j *job) error {
	f, r := w.r.f, j.result
	if r.err != nil {
		return r.err
	}
	if err := f.checkShape(r.Shape); err != nil {
		return err
	}
	if r.Shape == mode.Selected && !f.ingests(j.m.Topic) && !f.may(broker.ActionReceive, j.m) {
		return errUnread
	}
	f.fill(&w.message, j.m, j.id)
	return flowfile.Emit(f.Statement, &r.Result, &w.message, r.isWhole,
		func(o lang.Output) error { return w.addRecord(j, w.r.a, o) })
}

// text returns a result as JSON.
func (r *result) text() []byte {
	if r.Shape != mode.Selected {
		return r.Value
	}
	text, _ := mode.Packed(r.Value).Unpack().AppendJSON(nil) // It has at most 4 KiB.
	return text
}

// explainResult is explain for a job with a result.
func (f *running) explainResult(j *job) Step {
	return Step{
		Topic: strings.TrimPrefix(j.m.Topic, f.mount), ClientID: j.m.ClientID,
		Payload: fmt.Sprintf("%.4096s", j.m.Payload),
		Results: []string{fmt.Sprintf("%.4096s", j.result.text())},
	}
}
