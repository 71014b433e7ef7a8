package alert

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/admin/api"
	"github.com/uniomq/unio/internal/observe/incident"
	"github.com/uniomq/unio/internal/testkit/golden"
)

var (
	outage = api.Finding{
		Kind: "bridge", Name: "cloud", Severity: "error", Text: "not connected", Subject: "outage",
	}
	fullDisk = api.Finding{Kind: "store", Severity: "error", Text: "the disk is full"}
)

// announcer runs the rounds of a node that announces.
type announcer struct {
	*ledger
	now       time.Time
	missing   []string
	noQuorum  bool
	announced []entry
}

func newAnnouncer() *announcer {
	return &announcer{ledger: newLedger(), now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)}
}

func everybody(string) bool { return true }

// run runs some rounds in which the node n1 finds the same.
func (a *announcer) run(rounds int, found ...api.Finding) {
	a.runWith(rounds, problemsOf(found, "n1", everybody))
}

func (a *announcer) runWith(rounds int, all []problem) {
	for range rounds {
		a.now = a.now.Add(period)
		due := a.observe(observation{all, a.missing, !a.noQuorum}, a.now)
		a.announced = append(a.announced, due...)
		a.merge(due)
	}
}

// expect checks what was announced since its last call, such as "+bridge -store".
func (a *announcer) expect(t *testing.T, want string) {
	t.Helper()
	var got []string
	for _, e := range a.announced {
		got = append(got, map[bool]string{false: "+", true: "-"}[e.Resolved]+e.Finding.Kind)
	}
	a.announced = nil
	if strings.Join(got, " ") != want {
		t.Errorf("it has announced %q, want %q", got, want)
	}
}

func TestAProblemMustHoldForTwoRoundsAndBeGoneForSix(t *testing.T) {
	t.Parallel()
	a := newAnnouncer()
	a.run(1, outage)
	a.run(10)
	a.run(1, outage)
	a.expect(t, "")
	changed := outage
	changed.Text = "blocked: 7 messages"
	a.run(1, changed)
	a.expect(t, "+bridge")
	a.run(100, outage)
	a.run(5)
	a.expect(t, "")
	a.run(1)
	a.expect(t, "-bridge")
	a.run(100)
	a.expect(t, "")
}

func TestAFlappingProblemStaysRaised(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		present, absent int
		want            string
	}{
		{1, 1, "+bridge"},
		{3, 5, "+bridge"},
		{3, 15, "+bridge -bridge +bridge -bridge +bridge"},
	} {
		a := newAnnouncer()
		for range 500 {
			a.run(c.present, outage)
			a.run(c.absent)
		}
		a.expect(t, c.want)
		a.run(roundsToResolve << maxRelapses)
		a.expect(t, "-bridge")
	}
}

func TestWhatSeveralNodesSeeIsOneProblemUnlessEachHasItsOwn(t *testing.T) {
	t.Parallel()
	a, found := newAnnouncer(), []api.Finding{outage, fullDisk}
	a.runWith(2, append(problemsOf(found, "n1", everybody), problemsOf(found, "n2", everybody)...))
	a.expect(t, "+bridge +store +store")
	a.missing = []string{"n2"}
	a.run(20, outage)
	a.expect(t, "-store") // Nobody knows about the disk of n2.
	a.noQuorum = true
	a.run(20)
	a.expect(t, "") // The bridge does not run at all.
}

func TestAWarningNeitherRepeatsNorHidesAnError(t *testing.T) {
	t.Parallel()
	a, warning, info := newAnnouncer(), outage, fullDisk
	warning.Severity, info.Severity = "warning", "info"
	a.run(10, warning, outage, info)
	a.expect(t, "+bridge")
	a.run(7, warning)
	a.expect(t, "-bridge")
	a.run(1, warning)
	a.expect(t, "+bridge")
	a.run(20, warning, outage)
	a.expect(t, "+bridge")
}

func TestAProblemHidesNoOtherOneOfItsKind(t *testing.T) {
	t.Parallel()
	failing := func(action string) api.Finding {
		return api.Finding{Kind: "flow", Name: "f", Severity: "error", Subject: "failing " + action}
	}
	letters := api.Finding{Kind: "flow", Name: "f", Severity: "warning", Text: api.HasDeadLetters}
	a := newAnnouncer()
	a.run(2, failing("a"))
	a.run(2, failing("a"), failing("b"), letters)
	a.expect(t, "+flow +flow +flow")
}

func TestADeviceWithRandomIDsIsOneProblem(t *testing.T) {
	t.Parallel()
	refused := func(id, address string) api.Finding {
		return api.Finding{Kind: "refused", Severity: "warning", Client: id, Address: address}
	}
	found := []api.Finding{refused("door", "192.0.2.1"), refused("ESP-a0ff", "192.0.2.2")}
	for n := range 20 {
		found = append(found, refused(fmt.Sprintf("ESP-%04x", 4321*n), "192.0.2.1"))
	}
	a := newAnnouncer()
	a.run(5, found...)
	a.expect(t, "+refused +refused +refused")
}

func TestAnEventThatIsOwedIsSentAgainOnlyAfterARestart(t *testing.T) {
	t.Parallel()
	owed := entry{problem: newProblem("", fullDisk, ""), Changed: time.Now(), Owed: 1}
	isSettled := false
	running, restarted := New(Options{}), New(Options{})
	running.deliveries.add(&owed, func() bool { return isSettled })
	review := func(a *Alerts) string {
		a.ledger.merge([]entry{owed})
		unsent, _ := a.deliveries.review(a.ledger)
		return fmt.Sprint(a.ledger.list()[0].Owed, " owed, ", len(unsent), " repeated")
	}
	got := []string{review(restarted), review(running)}
	isSettled = true
	got = append(got, review(running))
	want := []string{"1 owed, 1 repeated", "1 owed, 0 repeated", "0 owed, 0 repeated"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestAFloodIsBoundedAndDisplacesNothingElse(t *testing.T) {
	t.Parallel()
	a := newAnnouncer()
	for round := range 300 {
		var found []api.Finding
		for i := range 100 {
			found = append(found, api.Finding{
				Kind: "refused", Severity: "warning", Client: fmt.Sprint(round/2, "-", i),
			}, api.Finding{Kind: "flow", Severity: "warning", Name: fmt.Sprint("acme+", i)})
		}
		if round > 100 {
			found = append(found, api.Finding{Kind: "flow", Severity: "warning", Name: "own"})
		}
		a.run(1, found...)
	}
	count := func(is func(*api.Finding) bool) (n int) {
		for _, e := range a.announced {
			if !e.Resolved && e.Owner == "" && is(&e.Finding) {
				n++
			}
		}
		return n
	}
	refused := count(func(f *api.Finding) bool { return f.Kind == "refused" })
	if most := 300/(roundsToRaise+roundsToResolve)*maxOfOthers + maxOfOthers + 1; refused > most {
		t.Errorf("%d refusals were raised, want at most %d", refused, most)
	}
	if n := count(func(f *api.Finding) bool { return f.Cause == tooMany }); n != 2 {
		t.Errorf("%d problems stand for the rest, want one for each kind", n)
	}
	if count(func(f *api.Finding) bool { return f.Name == "own" }) != 1 {
		t.Error("the flows of a tenant have displaced the operator's")
	}
}

func TestATenantGetsOnlyItsOwnProblems(t *testing.T) {
	t.Parallel()
	var got []string
	for _, p := range problemsOf([]api.Finding{
		outage, fullDisk,
		{Kind: "bridge", Name: "acme+x", Severity: "error"},
		{Kind: "flow", Name: "acme+db", Severity: "warning", Outage: incident.Outage{Action: "a"}},
		{Kind: "flow", Name: "other+db", Severity: "warning"},
		{Kind: "denied", Tenant: "acme", Client: "c", Severity: "warning", Text: "/etc/acl:3"},
		{Kind: "denied", Client: "acme+c", Severity: "warning"},
	}, "n1", func(tenant string) bool { return tenant == "acme" }) {
		if p.Owner != "" {
			f := p.Finding
			seen := []string{p.Owner, f.Severity, f.Name + f.Client, f.Text, f.Node}
			got = append(got, fmt.Sprint(seen))
		}
	}
	want := []string{"[acme error db  ]", "[acme warning c the rules do not allow it ]"}
	if !slices.Equal(got, want) {
		t.Errorf("tenants get %q, want %q", got, want)
	}
}

func TestANodeThatWasAwayLearnsWhatWasResolved(t *testing.T) {
	t.Parallel()
	away, other := newAnnouncer(), newAnnouncer()
	away.now = away.now.Add(time.Hour) // Its clock is ahead.
	away.run(2, outage)
	away.expect(t, "+bridge")
	other.merge(away.list())
	other.run(3, outage)
	other.run(6)
	other.merge(away.list())
	other.run(6)
	other.expect(t, "-bridge")
	away.merge(other.list())
	away.run(10)
	away.expect(t, "")
}

func TestARestartNeitherRepeatsNorForgets(t *testing.T) {
	t.Parallel()
	before, after := newAnnouncer(), newAnnouncer()
	before.run(2, outage, fullDisk)
	f := &file{path: filepath.Join(t.TempDir(), fileName)}
	f.close(before.ledger, slog.New(slog.DiscardHandler))
	saved, err := f.load()
	if err != nil {
		t.Fatal(err)
	}
	after.merge(saved)
	after.run(1) // The bridge has not tried to connect yet.
	after.run(10, outage)
	after.expect(t, "-store")
}

func TestTheFileKeepsItsFormat(t *testing.T) {
	t.Parallel()
	golden.Document(t, "alerts", version, func(text []byte) ([]byte, error) {
		var saved contents
		if err := version.Unmarshal(text, &saved); err != nil {
			return nil, err
		}
		return version.Marshal(saved)
	})
}

func TestADenialNamesItsTopicAsItsOwnerSeesIt(t *testing.T) {
	t.Parallel()
	denial := api.Finding{Kind: "denied", Text: "no rule", Tenant: "acme", Topic: "$tenant/acme/a"}
	var got []string
	for _, p := range problemsOf([]api.Finding{denial}, "", func(string) bool { return true }) {
		got = append(got, p.Finding.Text)
	}
	want := []string{"the rules do not allow it (topic a)", "no rule (topic $tenant/acme/a)"}
	if !slices.Equal(got, want) {
		t.Errorf("the texts are %q", got)
	}
}

func TestStrangersDoNotTakeThePlaceOfALockedOutDevice(t *testing.T) {
	t.Parallel()
	a := newAnnouncer()
	var found []api.Finding
	refuse := func(important bool) (announced []string) {
		for range maxOfOthers + 2 {
			found = append(found, api.Finding{
				Kind: "refused", Severity: "warning", Client: fmt.Sprint(len(found)),
				Important: important,
			})
		}
		a.announced = nil
		a.run(roundsToRaise, found...)
		for _, e := range a.announced {
			if e.Finding.Important {
				announced = append(announced, e.Finding.Cause)
			}
		}
		return announced
	}
	refuse(false)
	if got := refuse(true); len(got) != maxOfOthers+1 || !slices.Contains(got, tooMany) {
		t.Errorf("the important events have the causes %q", got)
	}
}

func TestAProblemFromAnEarlierReleaseLosesWhatMayQuoteAPayload(t *testing.T) {
	t.Parallel()
	for want, rest := range map[string]string{
		"action a is failing":                 ": the server responded 403: MARK",
		"the hook of the validation v failed": ": MARK",
		"messages fail the validation v":      " (on_failure: drop), last on a: MARK",
	} {
		old := problem{ID: "1", Finding: api.Finding{
			Kind: "flow", Severity: "error", Text: want + rest, Summary: "MARK", Detail: "MARK",
		}}
		fromFile, fromNode := newAnnouncer(), newAnnouncer()
		fromFile.merge([]entry{{problem: old, Changed: fromFile.now}})
		fromFile.run(roundsToResolve)
		fromNode.runWith(roundsToRaise, []problem{old})
		for _, a := range []*announcer{fromFile, fromNode} {
			fields := a.announced[0].event().Fields
			if fields["text"] != want || strings.Contains(fmt.Sprint(fields), "MARK") {
				t.Errorf("the event is %v", fields)
			}
		}
	}
}

func TestAProblemOfAFlowKeepsItsCauseUntilItIsResolved(t *testing.T) {
	t.Parallel()
	const text = "action a is failing: 192.0.2.1:80 refuses the connection"
	a := newAnnouncer()
	a.run(roundsToRaise, api.Finding{Kind: "flow", Severity: "error", Text: text})
	a.run(roundsToResolve)
	for _, e := range a.announced {
		if e.Finding.Text != text {
			t.Errorf("the text is %q", e.Finding.Text)
		}
	}
	a.expect(t, "+flow -flow")
}
