package flow_test

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// denySecrets lets everybody do everything, except with the topics below secret.
type denySecrets struct{}

func (denySecrets) Authorize(a broker.Access) bool {
	return !bytes.HasPrefix(a.Topic, []byte("secret/"))
}

const secretPayload = "mark of a payload"

// watchWithoutUser starts a flow f that reports the silence of a topic which no user may read.
func watchWithoutUser(t *testing.T, sql string) (*site, flow.Definition, <-chan string) {
	t.Helper()
	hook := serve(t, func(string) int { return http.StatusOK })
	s := beginWithRules(t, t.TempDir(), denySecrets{})
	t.Cleanup(func() { s.end() })
	s.must(s.flows.SetConnectorAs(true, "phone", flow.Keys{"type": "http", "url": hook.URL}))
	d := flow.Definition{SQL: sql, Actions: []flow.Keys{{"connector": "phone"}}, ByAdmin: true}
	d.Silence = "1s"
	s.must(s.flows.SetFlow("f", d))
	return s, d, hook.got
}

func (s *site) awaitLetter() (letter flow.Letter) {
	s.t.Helper()
	testenv.Eventually(s.t, func() error {
		all, _, err := s.flows.Letters("f", 0, 10)
		if len(all) != 1 {
			return fmt.Errorf("there are %d dead letters, and the error %w", len(all), err)
		}
		letter = all[0]
		return nil
	})
	return letter
}

func TestAFlowWithoutAUserDoesNotEvaluateItsSelect(t *testing.T) {
	t.Parallel()
	s, _, got := watchWithoutUser(t, "SELECT int(payload) AS n FROM 'secret/+'")
	s.publish("secret/a", secretPayload)
	s.untilStage(func(f flow.Status, stage flow.ActionStatus) bool {
		return stage.Sent+int64(f.Letters) > 0
	})
	if f := s.flows.List()[0]; f.Letters > 0 {
		t.Fatalf("the message has become a dead letter: %+v", s.awaitLetter())
	}
	if report := testenv.Receive(t, got); !strings.Contains(report, `"key":"secret/a"`) {
		t.Errorf("the report is %s", report)
	}
}

func TestWhatAFlowHasQueuedWithoutAUserLosesItsPayloadInALetter(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(*flow.Definition){
		"other topics": func(d *flow.Definition) { d.SQL = "SELECT * FROM 'secret/b'" },
		"a user": func(d *flow.Definition) {
			d.SQL, d.User = "SELECT * FROM '+/a'", "ann"
		},
		"no admin": func(d *flow.Definition) { d.SQL, d.ByAdmin = "SELECT * FROM '+/a'", false },
		"no mode":  func(d *flow.Definition) { d.SQL, d.Silence = "SELECT * FROM '+/a'", "" },
		"problems": func(d *flow.Definition) {
			d.SQL, d.Silence = "SELECT * FROM '$events/problem/+'", ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, d, _ := watchWithoutUser(t, "SELECT * FROM 'secret/+'")
			s.must(s.flows.SetPaused("f", true))
			s.publish("secret/a", secretPayload)
			edit(&d)
			s.must(s.flows.SetFlow("f", d))
			s.end()
			*s = *beginWithRules(t, s.dir, denySecrets{})
			s.must(s.flows.SetPaused("f", false))
			letter := s.awaitLetter()
			if len(letter.Payload) > 0 || letter.Topic != "secret/a" {
				t.Errorf("the letter is about %s, and has %q", letter.Topic, letter.Payload)
			}
			if why := letter.Failures[0].Message; !strings.Contains(why, "payload is left out") {
				t.Errorf("the letter says %q", why)
			}
			if d.Silence != "" {
				return
			}
			// The store shows a letter a moment before its mailbox has counted it.
			s.until(func(_ flow.ActionStatus, letters int) bool { return letters == 1 })
			_, err := s.flows.Retry(t.Context(), "f")
			if !strings.Contains(fmt.Sprint(err), "have no payload") {
				t.Errorf("a retry has the error %v", err)
			}
		})
	}
}

func TestALetterKeepsAPayloadThatTheNewUserMayRead(t *testing.T) {
	t.Parallel()
	s, d, _ := watchWithoutUser(t, "SELECT * FROM 'open/+'")
	d.SQL, d.User = "SELECT int(payload) AS n FROM 'open/+'", "ann"
	s.must(s.flows.SetFlow("f", d))
	s.publish("open/a", secretPayload)
	if letter := s.awaitLetter(); string(letter.Payload) != secretPayload {
		t.Errorf("the letter has %q", letter.Payload)
	}
}

// TestAFlowThatCouldPassOnAPayloadNeedsTheRightToRead has each way in which a flow for silence can
// use the content of a message. Without a user, such a flow is an anonymous client.
func TestAFlowThatCouldPassOnAPayloadNeedsTheRightToRead(t *testing.T) {
	t.Parallel()
	s, watching, _ := watchWithoutUser(t, "SELECT payload AS p FROM 'secret/+'")
	for name, edit := range map[string]func(*flow.Definition){
		"WHERE": func(d *flow.Definition) { d.SQL += " WHERE payload = 'a'" },
		"INCASE": func(d *flow.Definition) {
			d.SQL = "FOREACH payload.a DO item INCASE item = 'a' FROM 'secret/+'"
		},
		"a key":             func(d *flow.Definition) { d.Key = "payload" },
		"a field as key":    func(d *flow.Definition) { d.Key = "p" },
		"an error webhook":  func(d *flow.Definition) { d.ErrorAction = d.Actions[0] },
		"an error topic":    func(d *flow.Definition) { d.ErrorAction = flow.Keys{"topic": "e"} },
		"an action's topic": func(d *flow.Definition) { d.Actions = []flow.Keys{{"topic": "e"}} },
	} {
		d := watching
		edit(&d)
		err := s.flows.SetFlow("f", d)
		if !strings.Contains(fmt.Sprint(err), "the user without a name may not") {
			t.Errorf("the flow with %s has the error %v", name, err)
		}
	}
}
