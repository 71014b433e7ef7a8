package flow

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/hook"
	"github.com/uniomq/unio/mqtt"
)

// ask lets the hook of a validation decide about a message. The result is that of Intercept.
func (v *validator) ask(from broker.Source, p *mqtt.Publish) error {
	ctx, mayWait := from.MayWait()
	if !mayWait {
		return v.hookFailed(errors.New("an earlier validation has redirected the message to it"))
	}
	next, err := v.hook.Ask(ctx, from.Client, p)
	if errors.Is(err, hook.ErrRefused) {
		return v.failed(from, p, v.file.tell(err))
	} else if err != nil {
		return v.hookFailed(err)
	}
	moved := !bytes.Equal(next.Topic, p.Topic)
	if moved && (isBrokers(next.Topic) || IsEventOrLetter(string(next.Topic))) {
		return v.hookFailed(errors.New("the answer has a topic of the broker"))
	}
	if from.Client != nil && (moved || next.Retain != p.Retain) {
		err := v.events.s.o.Broker.Visit(from.Client).Authorize(ctx, broker.Access{
			Action: broker.ActionPublish, Topic: next.Topic, QoS: p.QoS, Retain: next.Retain,
			Size: len(next.Payload),
		})
		if errors.Is(err, mqtt.NotAuthorized) {
			return err
		} else if err != nil {
			return broker.ErrUndecided
		}
	}
	v.valid.Add(1)
	*p = *next
	return nil
}

func (v *validator) hookFailed(err error) error {
	v.hookErrors.Add(1)
	why := fmt.Sprintf("%v (on_error: %s)", v.file.tell(err), v.OnError)
	before, _ := v.lastError.Swap(invalidMessage{why, time.Now().UTC()}).(invalidMessage)
	if time.Since(before.at) > time.Minute {
		v.events.s.o.Log.Error("The hook of the validation " + v.Name + " failed: " + why + ".")
	}
	if v.OnError == flowfile.Pass {
		return nil
	}
	return broker.ErrUndecided
}
