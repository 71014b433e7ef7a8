package integration_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
)

func TestAFlowThatHasNotFiredGetsItsRightsOrAWarning(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.do("PUT /flows/fire", object{"sql": "SELECT * FROM 'smoke/+'", "actions": []object{
		{"name": "fixed", "topic": "alarms/fire", "retain": true},
		{"name": "open", "topic": "rooms/${clientid}/alarm"},
	}}, nil)
	s.learn()
	text := s.suggestion()
	if !strings.Contains(text, "topic=alarms/fire  #") ||
		!strings.Contains(text, "topic=smoke/+") ||
		!strings.Contains(text, `"fire" has not published to "rooms/${...}/alarm"`) {
		t.Error(text)
	}
	impact := s.impact("allow read topic=#")
	if impact.Requests != 1 || impact.Denials[0].Topic != "alarms/fire" || len(impact.Gaps) != 1 {
		t.Errorf("%+v", impact)
	}
	s.connect(login("hall", "", "")).Publish("smoke/1", "{}", 1)
	testenv.Until(t, "the warning has gone", func() bool { return len(s.learning().Gaps) == 0 })
}

func TestAFixedTopicIsNoExampleOfATemplate(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.do("PUT /flows/fire", object{
		"sql":          "SELECT * FROM 'smoke/+'",
		"actions":      []object{{"name": "fixed", "topic": "out/status"}},
		"error_action": object{"topic": "out/${clientid}"},
	}, nil)
	s.connect(login("hall", "", "")).Publish("smoke/1", "{}", 1)
	testenv.Until(t, "the fixed topic is used", func() bool {
		return !strings.Contains(s.suggestion(), "retain=no  # a flow needs it")
	})
	if text := s.suggestion(); !strings.Contains(text, `has not published to "out/${...}"`) {
		t.Error(text)
	}
}
