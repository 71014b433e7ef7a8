package integration_test

import (
	"strings"
	"testing"
)

func TestACheckOfTheRightsOfAFlowIsNoUse(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.do("POST /rules/trial", object{"text": "allow read topic=#"}, nil)
	s.do("PUT /flows/fire", object{"sql": "SELECT * FROM 'smoke/+'", "actions": []object{
		{"name": "fixed", "topic": "out/status"},
	}}, nil)
	s.do("GET /flows", nil, nil)
	if text := s.suggestion(); strings.Count(text, "# a flow needs it") != 2 {
		t.Error(text)
	}
	if status := s.trial(); status.Requests != 1 {
		t.Errorf("the rules on trial would stop the flow: %+v", status)
	}
}
