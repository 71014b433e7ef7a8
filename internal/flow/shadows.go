package flow

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
)

// A statement never waits for a shadow. Its evaluation ends at the first one that is missing, and
// begins again when that was read. So nobody waits with a slot. While the broker routes there are
// no shadows, and a worker decides: see lang.Message.FindShadow.

// shadowID names a shadow of the flow's tenant. The classic one has no name.
type shadowID struct{ thing, name string }

// topic returns where clients get the shadow.
func (id shadowID) topic() string {
	name := "$aws/things/" + id.thing + "/shadow/"
	if id.name != "" {
		name += "name/" + id.name + "/"
	}
	return name + "get/accepted"
}

// maxShadows is how many shadows a message may need.
const maxShadows = 16

var (
	errShadowMissing = errors.New("a shadow was not read yet")
	errShadows       = errors.New("the message needs more than 16 shadows")
)

// whyNoShadows returns nil if flows can read shadows.
func (s *environment) whyNoShadows(things bool) error {
	switch {
	case !things:
		return errors.New("get_thing_shadow needs things true, and a restart")
	case s.o.Shadow == nil && s.o.Broker != nil: // without a broker the files are only checked
		return errors.New("get_thing_shadow needs shadows, and this broker has none")
	}
	return nil
}

// checkShadows returns an error if a flow needs shadows, and there are none.
func (s *environment) checkShadows(from *source, things bool) error {
	for _, name := range slices.Sorted(maps.Keys(from.Flows)) {
		if err := s.whyNoShadows(things); err != nil && from.Flows[name].NeedsShadows() {
			return fmt.Errorf("the flow %s: %w", name, err)
		}
	}
	return nil
}

// evaluate is workerSlots.evaluate. It calls read once for each shadow that work needs.
func (f *running) evaluate(
	ctx context.Context, m *lang.Message, work func() error, read func(shadowID) (string, error),
) error {
	if !f.shadows {
		return f.s.slots.evaluate(ctx, f.tenant, m, work)
	}
	var missing *shadowID
	known := make(map[shadowID]string)
	find := func(thing, name string) (string, error) {
		if document, ok := known[shadowID{thing, name}]; ok {
			return document, nil
		}
		missing = &shadowID{thing, name}
		return "", errShadowMissing
	}
	defer func() { m.Shadow = nil }()
	for ; ; missing = nil {
		err := f.s.slots.evaluate(ctx, f.tenant, m, func() error {
			m.Shadow = find
			return work()
		})
		switch {
		case missing == nil:
			return err
		case len(known) == maxShadows:
			return errShadows
		case !f.may(broker.ActionReceive, &store.Message{Topic: f.mount + missing.topic()}):
			return f.denied("receive", missing.topic())
		}
		if known[*missing], err = read(*missing); err != nil {
			return err
		}
	}
}

// readShadow makes one attempt to read a shadow. It returns "" if there is none.
func (f *running) readShadow(
	ctx context.Context, id shadowID, timeout time.Duration,
) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	document, err := f.s.o.Shadow(ctx, f.tenant, id.thing, id.name)
	if err != nil {
		return "", fmt.Errorf("read the shadow of %s: %w", id.thing, err)
	}
	return string(document), nil
}

// awaitShadow retries until it has a shadow, the job is too old, or the action ends.
func (w *worker) awaitShadow(j *job, id shadowID) (string, error) {
	for failures := 0; ; failures++ {
		document, err := w.r.f.readShadow(w.ctx, id, w.r.a.Timeout)
		if err == nil || w.ctx.Err() != nil {
			return document, err
		}
		if w.tooOld(j) {
			return "", fmt.Errorf("%w: %w", errTooOld, err)
		}
		w.r.status.retries.Add(1)
		w.failing("is retrying", err)
		clock.Sleep(w.ctx, retryPause(failures))
	}
}
