package integration_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/admin/learnapi"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

func (s *site) impact(text string) (impact api.RulesImpact) {
	s.Helper()
	s.do("POST /rules/impact", object{"text": text}, &impact)
	return impact
}

// preview returns the impact of a reload with further lines.
func (s *site) preview(lines ...string) api.RulesImpact {
	s.Helper()
	next := *s.config
	next.Lines = append(next.Lines, lines...)
	s.ReadConfig = func() (*config.Config, error) { return next.TryParse() }
	var diff struct{ Impact api.RulesImpact }
	s.do("GET /config/diff", nil, &diff)
	return diff.Impact
}

func (s *site) inheriting() string {
	s.Helper()
	var answer learnapi.RulesSuggestion
	s.do("GET /rules/suggestion?refuse_anonymous=true", nil, &answer)
	return answer.Text
}

// createUser also lets the clock advance, so that the next connection is later than all before.
func (s *site) createUser(name string) {
	s.Helper()
	began := time.Now().UnixMilli()
	s.do("POST /rules/logins", object{"users": []object{{"name": name, "password": "x"}}}, nil)
	testenv.Until(s.TB, "the clock advances", func() bool { return time.Now().UnixMilli() > began })
}

func (s *site) retain(p mqtt.Connect, topic string) {
	s.Helper()
	c := s.connect(p)
	c.Send(&mqtt.Publish{Topic: []byte(topic), Payload: []byte("x"), Retain: true})
	c.Ping()
}

func TestNobodyInheritsThroughAGeneratedID(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.publish(s.connect(login("mqttjs_11111111", "", "")), "alarm/disarm")
	s.publish(s.connect(login("", "", "")), "garage/open")
	s.createUser("guest")
	s.publish(s.connect(login("mqttjs_33333333", "guest", "x")), "hi")
	s.publish(s.connect(login("", "guest", "x")), "hi")
	text := s.inheriting()
	if strings.Contains(text, "alarm") || strings.Contains(text, "garage") {
		t.Error(text)
	}
	if s.learning().WithoutLogin != 2 || s.impact(text).Clients != 2 {
		t.Errorf("%+v\n%+v", s.learning(), s.impact(text))
	}
}

func TestTheImpactCountsWithheldRetainedMessages(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.retain(login("edge", "", ""), "$old/state")
	if impact := s.impact("default deny"); impact.Retained.Count != 1 {
		t.Errorf("without a record: %+v", impact)
	}
	s.learn()
	s.retain(login("cam", "", ""), "home/cam/state")
	s.createUser("cam")
	s.connect(login("cam", "cam", "x")).Ping()
	text := s.inheriting()
	withheld := s.impact(text).Retained
	if withheld.Count != 2 || withheld.Examples[0].Topic != "home/cam/state" ||
		withheld.Advice == "" {
		t.Errorf("%+v", withheld)
	}
	s.retain(login("cam", "cam", "x"), "home/cam/state")
	testenv.WriteFile(t, filepath.Join(s.config.Dir, "rules"), text)
	if impact := s.preview("rules_file DIR/rules"); impact.Retained.Count != 1 {
		t.Errorf("%+v", impact)
	}
	impact := s.preview("rules_file DIR/rules", "check_retain_source false")
	if impact.Retained.Count != 0 {
		t.Errorf("%+v", impact)
	}
}

func TestALineIsUnusedOnlyIfItsRemovalHasNoImpact(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.retain(login("old", "", ""), "old")
	s.learn()
	s.publish(s.connect(login("bell", "", "")), "bell/ring")
	s.createUser("bell")
	s.retain(login("bell", "bell", "x"), "bell/boot")
	text := s.inheriting() + "allow write topic=old\nallow write topic=spare\n"
	s.do("PUT /rules/console", object{"text": text}, nil)
	var unused learnapi.UnusedRules
	s.do("GET /rules/unused", nil, &unused)
	if len(unused.Items) != 1 || unused.Items[0].Text != "allow write topic=spare" {
		t.Errorf("%+v", unused.Items)
	}
}

func TestACrashLeavesAGapThatIsNamed(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.do("POST /rules/trial", object{"text": "default deny"}, nil)
	file := filepath.Join(s.config.Parse(t).StorePath(), "learned.json")
	var interim []byte
	testenv.Until(t, "the trial is saved", func() bool {
		interim, _ = os.ReadFile(file)
		return strings.Contains(string(interim), "trial_began")
	})
	restart := func(wantGaps int) {
		t.Helper()
		s.run()
		if len(s.learning().Gaps) != wantGaps || len(s.trial().Gaps) != wantGaps ||
			strings.Count(s.suggestion(), "crashed") != wantGaps {
			t.Errorf("want %d gaps: %+v\n%+v", wantGaps, s.learning(), s.trial())
		}
		s.check(s.Shutdown(t.Context()))
	}
	s.check(s.Shutdown(t.Context()))
	restart(0)
	testenv.WriteFile(t, file, string(interim)) // A crash leaves this file.
	restart(1)
	restart(1)
}

func TestOldIDsCanBeDismissed(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	for _, id := range []string{"esp-1a", "esp-2b", "door"} {
		s.publish(s.connect(login(id, "", "")), "t")
	}
	s.refuses("DELETE /rules/logins/missing?name=esp", nil, "no client without a login")
	s.do("DELETE /rules/logins/missing?name=esp-*", nil, nil)
	if left := s.learning().MissingLogins; len(left) != 1 || left[0].Name != "door" {
		t.Errorf("%+v", left)
	}
	s.publish(s.connect(login("esp-1a", "", "")), "t")
	if status := s.learning(); status.WithoutLogin != 2 || status.Missed != 0 {
		t.Errorf("a device that is still there returns: %+v", status)
	}
}

func TestThePreviewOfAReloadNamesWhoIsLockedOut(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.connect(login("ha-1", "ha", "x")).Ping()
	s.connect(login("plug", "shelly", "x")).Ping()
	s.connect(login("door", "", "")).Ping()
	testenv.WriteFile(t, filepath.Join(s.config.Dir, "passwd"), "")
	impact := s.preview("password_file DIR/passwd")
	if impact.Clients != 2 || impact.Denials[0].Rule != "nobody knows the user" {
		t.Errorf("%+v", impact)
	}
	users := []object{{"name": "ha", "password": "x"}, {"name": "shelly", "password": "x"}}
	s.do("POST /rules/logins", object{"users": users}, nil)
	s.connect(login("ha-2", "ha", "x")).Ping()
	impact = s.preview("password_file DIR/passwd", "allow_anonymous false")
	if impact.Clients != 1 || impact.Denials[0].Client != "door" {
		t.Errorf("%+v", impact)
	}
}

func TestNobodyInheritsAcrossAMountPoint(t *testing.T) {
	t.Parallel()
	s := newSite(t, "listener 0 DIR/guests", "mount_point guest/").run()
	s.learn()
	s.publish(servertest.MustConnect(t, s.Addrs()[1], login("mp", "", "")), "secret")
	s.createUser("eve")
	s.publish(s.connect(login("mp", "eve", "x")), "eve/x")
	text := s.inheriting()
	if strings.Contains(text, "secret") {
		t.Error(text)
	}
	if s.learning().WithoutLogin != 1 || s.impact(text).Clients != 1 {
		t.Errorf("%+v\n%+v", s.learning(), s.impact(text))
	}
}

func TestThePreviewOfAReloadNamesWhoSendsNoPassword(t *testing.T) {
	t.Parallel()
	s := newSite(t).run()
	s.learn()
	s.connect(login("n", "nopw", "")).Ping()
	s.connect(login("other", "nopw", "x")).Ping()
	s.check(s.Shutdown(t.Context()))
	s.run()
	hash := "$7$101$" + strings.Repeat("A", 16) + "$" + strings.Repeat("A", 86) + "=="
	testenv.WriteFile(t, filepath.Join(s.config.Dir, "passwd"), "nopw:"+hash+"\n")
	impact := s.preview("password_file DIR/passwd")
	if impact.Clients != 1 || impact.Denials[0].Client != "n" ||
		impact.Denials[0].Rule != "the client sends no password" {
		t.Errorf("%+v", impact)
	}
	s.connect(login("n", "nopw", "x")).Ping()
	if impact := s.preview("password_file DIR/passwd"); impact.Clients != 0 {
		t.Errorf("with a password: %+v", impact)
	}
}
