package integration_test

import (
	"testing"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/mqtt"
)

func TestWhatAClientGetsWithoutSubscribingIsLearned(t *testing.T) {
	t.Parallel()
	const request = "$aws/things/lamp/jobs/get"
	s := newSite(t, "things true").run()
	s.learn()
	lamp := s.connect(login("lamp", "", ""))
	getsBoth := func() {
		t.Helper()
		lamp.Send(&mqtt.Publish{Topic: []byte(request), Payload: []byte("{}")})
		if got := string(lamp.Message().Topic); got != request+"/accepted" {
			t.Fatalf("the answer is on %s", got)
		}
		s.do("POST /client/message?id=lamp", object{"topic": "reboot", "qos": 0}, nil)
		if got := string(lamp.Message().Topic); got != "reboot" {
			t.Fatalf("the direct message is on %s", got)
		}
	}
	getsBoth()
	var impact api.RulesImpact
	s.do("POST /rules/impact", object{"text": "default deny\nallow write topic=$aws/#"}, &impact)
	if impact.Requests != 2 {
		t.Errorf("rules that let nobody read deny %+v", impact.Denials)
	}
	s.do("PUT /rules/console", object{"text": s.suggestion()}, nil)
	getsBoth()
}
