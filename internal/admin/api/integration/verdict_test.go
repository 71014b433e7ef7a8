package integration_test

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func TestAnOpenListenerIsAWarningUntilItIsDismissed(t *testing.T) {
	t.Parallel()
	d := start(t, func(cfg *config.Config) {
		open := cfg.Listeners[0]
		// No interface has this address, so the listener reaches no network.
		open.Path, open.Address, open.Port = "", "192.0.2.1", 1883
		open.Optional, open.AllowAnonymous = true, true
		cfg.Listeners = append(cfg.Listeners, open)
	})
	const path, query = "/problems/dismissed/anonymous", "192.0.2.1:1883"
	d.awaitProblem("settings", "warning", "unio status --dismiss "+query)
	before := len(d.problems("settings"))
	d.do(http.MethodPut, path, nil, nil, "listener", query)
	if left := d.problems("settings"); len(left) != before-1 {
		t.Errorf("these are left: %+v", left)
	}
	d.do(http.MethodDelete, path, nil, nil, "listener", query)
	d.awaitProblem("settings", "warning", "without a login")
}

func TestTheAlertsOfAnAdminNeedNoUser(t *testing.T) {
	t.Parallel()
	url, posted := webhook(t)
	d := start(t, func(cfg *config.Config) {
		allowLoopback(cfg)
		const rules = "default deny\nallow publish topic=#\n"
		cfg.Listeners[0].RulesFile = testenv.WriteFile(t, t.TempDir()+"/rules", rules)
	})
	hook, actions := flow.Keys{"type": "http", "url": url}, []flow.Keys{{"connector": "hook"}}
	d.do(http.MethodPut, "/connectors/hook", hook, nil)
	silence := flow.Definition{SQL: "SELECT topic FROM 'pump'", Actions: actions}
	silence.Silence = "1s"
	d.do(http.MethodPut, "/flows/watch", silence, nil)
	testenv.Receive(t, posted)
	d.awaitProblem("flow", "warning", "1 of its 1 keys are silent: pump")

	revealing, republishing := silence, silence
	revealing.Key = "payload"
	republishing.Actions = []flow.Keys{{"topic": "out"}}
	plain := flow.Definition{SQL: silence.SQL, Actions: actions}
	for _, other := range []flow.Definition{revealing, republishing, plain} {
		d.rejects("/flows/other", other, "may not subscribe")
	}
	editor := d.key("flows:write", "payloads:read")
	silence.ByAdmin = true
	if editor.Do(t.Context(), http.MethodPut, "/flows/watch", nil, silence, nil) == nil {
		t.Error("somebody who is no admin has saved the flow")
	}
	err := editor.Do(t.Context(), http.MethodPut, "/connectors/hook", nil, hook, nil)
	if err != nil {
		t.Fatal(err)
	}
	d.awaitProblem("flow", "error", "may not subscribe")
}

func TestStrangersHideNoDeviceThatIsLockedOut(t *testing.T) {
	t.Parallel()
	var closed config.Config
	d := start(t, func(cfg *config.Config) { closed = *cfg })
	d.connect("pump")
	closed.Listeners = slices.Clone(closed.Listeners)
	closed.Listeners[0].AllowAnonymous = false
	d.reloadWith(&closed)
	knock := func(id string) {
		servertest.Connect(t, d.Addrs()[0], mqtt.Connect{Version: mqtt.V5, ClientID: id})
	}
	for n := range 60 {
		knock(fmt.Sprint("stranger-", n%30))
	}
	knock("pump")
	testenv.Until(t, "the device comes first", func() bool {
		all := d.problems("refused")
		return len(all) > 1 && all[0].Client == "pump" && all[0].Important && !all[1].Important
	})
}
