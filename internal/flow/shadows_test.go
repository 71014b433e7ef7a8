package flow_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/store"
)

// echoShadow returns a document that names its shadow. The thing none has no shadow.
func echoShadow(_ context.Context, tenant, thing, name string) ([]byte, error) {
	if thing == "none" {
		return nil, nil
	}
	return fmt.Appendf(nil, `{"state":{"id":"%s/%s/%s"}}`, tenant, thing, name), nil
}

const selectShadow = "SELECT get_thing_shadow(thing, 'role').state.id AS id FROM 'a'"

func TestAFlowReadsShadows(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), true, echoShadow, `[flow.f]
profile = "aws"
sql = """SELECT get_thing_shadow(thing, 'n', 'role').state.id AS id FROM 'a'
  WHERE thing = 'none' OR thing = 'a/#' OR get_thing_shadow(thing, '').state.id = '/lamp/'"""
action = [{topic = "out"}]
[flow.g]
profile = "aws"
sql = "SELECT * FROM 'b'"
action = [{topic = "out", payload = "${get_thing_shadow(thing, '').state.id}"}]`)
	defer s.end()
	out := s.connect("out", "out")
	for _, thing := range []string{"other", "lamp", "none", "a/#"} {
		s.publish("a", `{"thing":"`+thing+`"}`)
	}
	s.gets(out, `out {"id":"/lamp/n"}`, `out {}`, `out {}`)
	s.publish("b", `{"thing":"fan"}`)
	s.gets(out, `out /fan/`)
	steps, err := s.flows.Try(t.Context(), "acme", selectShadow, "aws",
		&store.Message{Topic: "a", Payload: []byte(`{"thing":"lamp"}`)}, 0)
	if err != nil || fmt.Sprint(steps[0].Results) != `[{"id":"acme/lamp/"}]` {
		t.Errorf("got %+v, %v", steps, err)
	}
}

func TestOnlyTheWorkerWaitsForAShadow(t *testing.T) {
	t.Parallel()
	var calls atomic.Int64
	acknowledged, mended := make(chan struct{}), make(chan struct{})
	s := beginFleet(t, t.TempDir(), true,
		func(ctx context.Context, tenant, thing, name string) ([]byte, error) {
			if <-acknowledged; calls.Add(1) == 1 {
				return nil, errors.New("no owner")
			}
			<-mended
			return echoShadow(ctx, tenant, thing, name)
		}, toOut("f", selectShadow+" WHERE get_thing_shadow(thing, '').state.id <> ''"))
	defer s.end()
	out := s.connect("out", "out")
	s.connect("dev").Publish("a", `{"thing":"lamp"}`, 1)
	close(acknowledged)
	s.until(func(a flow.ActionStatus, _ int) bool {
		return a.State == flow.Failing && strings.Contains(a.Cause, "shadow of lamp: no owner")
	})
	close(mended)
	s.gets(out, `out {"id":"/lamp/"}`)
	s.until(func(a flow.ActionStatus, dead int) bool {
		return a.State == flow.Running && a.Retries == 1 && dead == 0 && calls.Load() == 2
	})
}

// letter expects the only dead letter of a flow to have a cause.
func (s *fleet) letter(name, cause string) {
	s.t.Helper()
	s.until(func(_ flow.ActionStatus, dead int) bool { return dead == 1 })
	all, _, err := s.flows.Letters(name, 0, 10)
	if err != nil || len(all) != 1 || !strings.Contains(all[0].Failures[0].Message, cause) {
		s.t.Errorf("got %+v, %v", all, err)
	}
}

func TestAFlowReadsTheShadowsOfItsTenantWithTheRightsOfItsUser(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), true, echoShadow, "")
	defer s.end()
	name := flow.Qualified("acme", "f")
	if err := s.set(name, selectShadow); err != nil {
		t.Fatal(err)
	}
	out := s.connect("out", "$tenant/acme/out")
	s.publish("$tenant/acme/a", `{"thing":"secret"}`)
	s.publish("$tenant/acme/a", `{"thing":"lamp"}`)
	s.gets(out, `$tenant/acme/out {"id":"acme/lamp/"}`)
	s.letter(name, "may not receive $aws/things/secret/shadow/get/accepted")
}

func TestTheWorkForShadowsIsBounded(t *testing.T) {
	t.Parallel()
	s := beginFleet(t, t.TempDir(), true, echoShadow, `[flow.f]
sql = "FOREACH payload.all DO get_thing_shadow(str(item), '').state.id AS id FROM 'a'"
action = [{topic = "out"}]`)
	defer s.end()
	const sixteen = "1,2,3,4,5,6,7,8,9,10,11,12,13,14,15,16"
	s.publish("a", `{"all":[`+sixteen+`,17]}`)
	s.publish("a", `{"all":[`+sixteen+`,1]}`)
	s.letter("f", "more than 16 shadows")
	s.until(func(a flow.ActionStatus, _ int) bool { return a.Sent == 1 })

	down := beginFleet(t, t.TempDir(), true,
		func(ctx context.Context, _, _, _ string) ([]byte, error) {
			<-ctx.Done()
			return nil, ctx.Err()
		}, strings.Replace(toOut("f", selectShadow), "}]",
			", timeout = '5ms', max_age = '1ms'}]", 1))
	defer down.end()
	down.publish("a", `{"thing":"lamp"}`)
	down.letter("f", "max_age has passed: read the shadow of lamp")
}

func TestShadowsAreRefusedWhereTheyCannotBeRead(t *testing.T) {
	t.Parallel()
	refused := func(err error, want string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	for want, s := range map[string]*fleet{
		"needs things true":    beginFleet(t, t.TempDir(), false, echoShadow, ""),
		"this broker has none": beginFleet(t, t.TempDir(), true, nil, ""),
	} {
		s.things = true // a reload does not change it
		refused(s.tryLoad(toOut("f", selectShadow)), want)
		refused(s.tryLoad(toOut("f", "SELECT * FROM 'a'")+
			`error_action = {topic = "e", payload = "${get_thing_shadow('a', '')}"}`), want)
		refused(s.set("f", selectShadow), want)
		_, err := s.flows.Try(t.Context(), "", selectShadow, "aws", &store.Message{Topic: "a"}, 0)
		refused(err, want)
		s.end()
	}

	dir := t.TempDir()
	s := beginFleet(t, dir, true, echoShadow, "")
	refused(s.tryLoad("[validation.v]\nprofile = 'aws'\nsql = \""+selectShadow+`"`),
		"a validation cannot")
	refused(s.tryLoad(strings.Replace(toOut("f", selectShadow), "}]",
		`, order_by = "get_thing_shadow('a', '')"}]`, 1)), "order_by")
	if err := s.set("f", selectShadow); err != nil {
		t.Fatal(err)
	}
	s.end()
	s = beginFleet(t, dir, false, echoShadow, "")
	defer s.end()
	refused(errors.New(s.flows.List()[0].Problem), "needs things true")
}
