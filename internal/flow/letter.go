package flow

import (
	"encoding/json"
	"errors"
	"net/netip"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/store"
)

// The topics of messages that no target has taken, and of those that an operator sends again. The
// name of the flow follows, and for the latter that of the action. Those of a tenant are below its
// prefix.
const (
	deadTopics  = "$flow/dead/"
	retryTopics = "$flow/retry/"
)

func (f *running) retryTopic(action string) string {
	return f.mount + retryTopics + shortName(f.name) + "/" + action
}

// isRetry reports whether a message is a dead letter that an operator gives to this action again.
func (r *runner) isRetry(m *store.Message) bool {
	return m.ClientID == "" && m.Topic == r.retries
}

// Letter is a message that a target does not take. Error actions get it as JSON, with the names
// that AWS IoT gives its parts.
type Letter struct {
	Flow       string      `json:"ruleName"`
	Action     string      `json:"actionName"`
	ID         string      `json:"cloudwatchTraceId"`
	Topic      string      `json:"topic"`
	ClientID   string      `json:"clientId,omitempty"`
	Username   string      `json:"username,omitempty"`
	Address    *netip.Addr `json:"sourceIp,omitempty"`
	QoS        byte        `json:"qos"`
	Retain     bool        `json:"retain,omitempty"`
	Accepted   int64       `json:"timestamp"` // milliseconds since 1970
	Payload    []byte      `json:"base64OriginalPayload"`
	Properties []byte      `json:"base64Properties,omitempty"`
	Failures   []Failure   `json:"failures"`
}

// keptLetter is a Letter in the store.
type keptLetter struct {
	Letter
	// ClientAttrs is an object in JSON, for a retry. It is there only if the flow reads it.
	ClientAttrs string `json:"clientAttrs,omitempty"`
	// Result is what the action has got from the stage of its flow, for a retry.
	Result []byte `json:"result,omitempty"`
	// LacksPayload is set if the flow had no right to the payload and the properties.
	LacksPayload bool `json:"lacksPayload,omitempty"`
}

// letterVersion is that of a stored Letter.
const letterVersion format.Version = 1

// Failure says why the target does not take the message.
type Failure struct {
	Action  string    `json:"failedAction"`
	Time    time.Time `json:"time"`
	Message string    `json:"errorMessage"`
}

// giveUp gives a message to the error action, or to the dead letters of the flow. It waits until
// one of them has it, or the action ends.
func (w *worker) giveUp(j *job, kind int, cause error) {
	unread := errors.Is(cause, errUnread) // then the error action must not get it either
	cause = w.r.f.tell(cause)
	if strings.HasPrefix(inTenant(j.m.Topic), deadTopics) { // there are no letters about letters
		w.settle(j)
	} else {
		w.write(j, cause, !unread)
	}
	if j.done {
		w.r.note(kind, cause)
		w.traced("failed", cause, j)
	}
}

const payloadLeftOut = " (the payload is left out, because the flow has no user who may read it)"

func (w *worker) write(j *job, cause error, toErrorAction bool) {
	r := w.r
	letter := Letter{
		Flow: shortName(r.f.name), Action: r.a.Name, ID: j.id,
		Topic: strings.TrimPrefix(j.m.Topic, r.f.mount), ClientID: j.m.ClientID,
		Username: j.m.Username, QoS: j.m.QoS, Retain: j.m.Retain, Accepted: j.m.Accepted,
		Payload: append([]byte{}, j.m.Payload...), Properties: j.m.Properties, Address: j.m.Address,
		Failures: []Failure{{Action: r.a.Connector, Time: time.Now(), Message: cause.Error()}},
	}
	if j.result != nil && j.result.err == nil && !j.result.isWhole {
		letter.Payload = j.result.text()
	}
	lacksPayload := j.result == nil && !r.mayKeepPayload(j.m)
	if lacksPayload {
		letter.Payload, letter.Properties = []byte{}, nil
		letter.Failures[0].Message += payloadLeftOut
	}
	plain, err := json.Marshal(letter) // an error action may have a column for each field
	if err != nil {
		w.fail(err)
		return
	}
	dead := &store.Message{
		Topic: r.f.dead.topic, Payload: plain, QoS: 1, Origin: store.OriginFlow,
		Hops: min(j.m.Hops+1, store.MaxHops), Accepted: clock.Now().UnixMilli(),
	}
	if r.f.Failed != nil && toErrorAction {
		w.tellErrorAction(j, dead)
	}
	kept := keptLetter{Letter: letter, LacksPayload: lacksPayload}
	if r.f.needsAttributes() {
		kept.ClientAttrs = j.m.Attributes()
	}
	if j.result != nil {
		kept.Result = j.result.encoded
	}
	if kept.ClientAttrs != "" || kept.Result != nil || kept.LacksPayload {
		plain, _ = json.Marshal(kept) // it has worked above
	}
	stored := *dead
	stored.Payload = letterVersion.Add(plain)
	for !j.done && w.ctx.Err() == nil {
		if err = errLettersFull; !r.f.dead.full() {
			err = w.commit([]*job{j}, []*store.Message{&stored})
		}
		if sink.IsPermanent(err) {
			w.fail(err)
		} else if err != nil {
			w.failing("waits", err)
			clock.Sleep(w.ctx, openRetry)
		}
	}
}

// tellErrorAction tries until the error action has a letter, or refuses it.
func (w *worker) tellErrorAction(about *job, letter *store.Message) {
	a, j := w.r.f.Failed, &job{delivery: about.delivery, id: about.id, size: about.size}
	if w.evaluate(j, func() error {
		w.r.f.source.fill(&w.message, letter, j.id)
		return w.make(j, flowfile.Letter, a)
	}) != nil {
		return
	}
	for w.ctx.Err() == nil {
		if w.try(a, []*job{j}); j.done || !w.retries(j) || w.tooOld(j) {
			break
		}
		w.retryLater(j.err)
		clock.Sleep(w.ctx, min(sink.RetryAfter(j.err), maxPause))
	}
	about.done = j.done
}

// again makes of a letter that an operator sends again the message that it is about.
func (j *job) again(mount string) {
	l, err := readLetter(j.m)
	if err != nil {
		return // the statement does not take the topic, so nothing happens
	}
	j.id, j.m = l.ID, l.message(mount)
	if l.Result != nil {
		j.result = &result{encoded: l.Result}
	}
}

// message returns the message that a letter is about.
func (l *keptLetter) message(mount string) *store.Message {
	m := &store.Message{
		Topic: mount + l.Topic, Payload: l.Payload, Properties: l.Properties, ClientID: l.ClientID,
		Username: l.Username, QoS: l.QoS, Retain: l.Retain, Accepted: l.Accepted,
		Address: l.Address,
	}
	m.SetAttributes(l.ClientAttrs)
	return m
}
