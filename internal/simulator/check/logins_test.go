package check

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

// loginScene is a history without a fault. Two users log in at 10 s. One publishes at 20 s, and the
// other one and both streams get the message, because the changing one has got its filter at 5 s.
type loginScene struct {
	*history.History
	ann, bob *history.Visit
	message  *history.Use
}

const loginTopic = "$logins/1"

var loginFilter = plan.Setting{Kind: plan.Filter, Topic: loginTopic}

func passwordOf(user string) plan.Setting { return plan.Setting{Kind: plan.Password, User: user} }

func denial(user string, right plan.Right, name string) plan.Setting {
	return plan.Setting{Kind: plan.Denial, User: user, Right: right, Topic: name}
}

func (s *loginScene) change(setting plan.Setting, value int, at time.Duration) {
	s.Logins.Changes = append(s.Logins.Changes,
		&history.Change{Setting: setting, Value: value, Requested: at, Done: at})
}

func (s *loginScene) visit(l plan.Login, from, to time.Duration) *history.Visit {
	v := &history.Visit{
		Login: &l, Password: 1, Sent: from, Answered: from, LastHeard: to, Ended: to,
		Ending: history.Disconnected,
	}
	s.Logins.Visits = append(s.Logins.Visits, v)
	return v
}

// intrude lets an added device in with the id of ann.
func (s *loginScene) intrude(at time.Duration) {
	s.change(passwordOf("plug"), 1, 0)
	s.visit(plan.Login{ID: "ann", User: "plug", Device: true}, at, at+time.Second)
}

// succeed removes ann, who has a stored session, and lets a new user with that name log in.
func (s *loginScene) succeed(at time.Duration, isByAPI bool) *history.Visit {
	s.ann.Persistent = true
	s.change(passwordOf("ann"), 0, at)
	s.Logins.Changes[len(s.Logins.Changes)-1].EndsSessions = isByAPI
	s.change(passwordOf("ann"), 2, at+time.Second)
	v := s.visit(*s.ann.Login, at+2*time.Second, at+3*time.Second)
	v.Password = 2
	return v
}

func (s *loginScene) disturb(a plan.Action, from, to time.Duration) {
	s.Disturbances = append(s.Disturbances, &history.Disturbance{
		Step: plan.Step{Do: a}, Period: history.Period{From: from, To: to}, Sites: []int{0},
	})
}

func newLoginScene() *loginScene {
	const login, sent, end = 10 * time.Second, 20 * time.Second, 40 * time.Second
	s := &loginScene{History: &history.History{
		Plan: &plan.Plan{Setup: plan.Setup{Sites: []int{1}}}, Settled: time.Minute,
		Sites: []*history.Site{{Counters: make(map[string]float64)}},
	}}
	s.change(passwordOf("ann"), 1, 0)
	s.change(passwordOf("bob"), 1, 0)
	s.change(loginFilter, 1, 5*time.Second)
	s.ann = s.visit(plan.Login{ID: "ann", User: "ann"}, login, end)
	s.bob = s.visit(plan.Login{ID: "bob", User: "bob", QoS: 1}, login, end)
	s.message = &history.Use{
		Right: plan.MayWrite, Topic: loginTopic, ID: "ann.1", Sent: sent, Answered: sent,
	}
	s.ann.Uses = []*history.Use{s.message}
	s.bob.Uses = []*history.Use{
		{Right: plan.MayRead, Topic: loginTopic, Sent: login, Answered: login},
	}
	got := []*history.Delivery{{ID: "ann.1", Topic: loginTopic, At: sent}}
	s.bob.Deliveries = got
	s.Logins.Streams = map[string][]*history.Delivery{
		plan.ChangingStream: got, plan.CompleteStream: got,
	}
	s.Logins.Past = map[string][]*history.Delivery{loginTopic: got}
	return s
}

func TestEachFaultOfLoginsAndReloadsIsFound(t *testing.T) {
	const early, meanwhile, late = 8 * time.Second, 15 * time.Second, 45 * time.Second
	const refusedAndStored = "forbidden-delivery forbidden-request stored-by-mistake"
	for name, c := range map[string]struct {
		change func(*loginScene)
		want   string
	}{
		"nothing": {func(*loginScene) {}, ""},
		"an old password": {func(s *loginScene) {
			s.change(passwordOf("ann"), 2, late)
			s.visit(*s.ann.Login, late+time.Second, time.Minute)
		}, "forbidden-login"},
		"a removed user that stays": {
			func(s *loginScene) { s.change(passwordOf("ann"), 0, meanwhile) }, "not-revoked",
		},
		"a denied user that stays": {
			func(s *loginScene) { s.change(denial("ann", plan.MayConnect, ""), 1, meanwhile) },
			"not-revoked",
		},
		"a revocation that a cut-off node cannot know": {func(s *loginScene) {
			s.Plan.Setup.Sites = []int{3}
			s.disturb(plan.Isolate, meanwhile-time.Second, 30*time.Second)
			s.change(passwordOf("ann"), 0, meanwhile)
		}, ""},
		"a revocation that a later fault undoes": {func(s *loginScene) {
			s.Plan.Setup.Sites = []int{3}
			s.change(passwordOf("ann"), 0, 12*time.Second)
			s.disturb(plan.Blackout, meanwhile, 18*time.Second)
		}, "not-revoked"},
		"a denied message": {
			func(s *loginScene) { s.change(denial("ann", plan.MayWrite, loginTopic), 1, early) },
			refusedAndStored,
		},
		"a device outside its topic": {
			func(s *loginScene) { s.ann.Device = true }, refusedAndStored,
		},
		"a message above the limit": {func(s *loginScene) {
			s.change(plan.Setting{Kind: plan.SizeLimit}, 1, meanwhile)
			s.message.IsLarge = true
		}, refusedAndStored},
		"a subscription that outlives its right": {
			func(s *loginScene) { s.change(denial("bob", plan.MayRead, loginTopic), 1, meanwhile) },
			"forbidden-delivery",
		},
		"a refused login": {func(s *loginScene) {
			s.visit(*s.ann.Login, late, late).Code = mqtt.NotAuthorized
		}, "allowed-not-served"},
		"a refused subscription": {
			func(s *loginScene) { s.bob.Uses[0].Code = mqtt.NotAuthorized }, "allowed-not-served",
		},
		"a lost message": {func(s *loginScene) { s.bob.Deliveries = nil }, "allowed-not-served"},
		"a device that takes a connection": {func(s *loginScene) {
			s.disturb(plan.SlowHook, 0, time.Minute)
			s.intrude(s.ann.Ended)
			s.ann.Ending, s.ann.Reason = history.Dropped, mqtt.SessionTakenOver
		}, "displaced"},
		"a device that takes the connection of a cluster just after its CONNACK": {
			func(s *loginScene) {
				s.Plan.Setup.Sites = []int{3}
				s.intrude(s.ann.Answered + time.Millisecond)
				s.ann.Ending, s.ann.Reason = history.Dropped, mqtt.SessionTakenOver
			}, "allowed-not-served displaced",
		},
		"a device that takes a session": {func(s *loginScene) {
			s.ann.Persistent = true
			s.intrude(late)
		}, "displaced"},
		"a successor with the old session": {
			func(s *loginScene) { s.succeed(late, true).SessionPresent = true },
			"inherited-session",
		},
		"a successor without it": {func(s *loginScene) { s.succeed(late, true) }, ""},
		"a session that a reload has ended": {
			func(s *loginScene) { s.succeed(late, false) }, "displaced",
		},
		"a device that takes a free id": {func(s *loginScene) { s.intrude(late) }, ""},
		"a stream that a reload empties": {
			func(s *loginScene) { s.Logins.Streams[plan.ChangingStream] = nil }, "lost-by-reload",
		},
		"a filter that stays": {
			func(s *loginScene) { s.change(loginFilter, 0, meanwhile) }, "stored-by-mistake",
		},
		"a past that both streams have": {
			func(s *loginScene) { s.Logins.Past = nil }, "hidden-past",
		},
	} {
		s := newLoginScene()
		c.change(s)
		verdict := Judge(s.History)
		var got []string
		for _, f := range slices.Concat(verdict.Failures, verdict.Known) {
			got = append(got, f.Name)
		}
		slices.Sort(got)
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s gives %q, want %q", name, got, c.want)
		}
	}
}
