package flow

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/errortext"
	"github.com/uniomq/unio/internal/observe/reason"
)

// State is what an action does.
type State string

// The states of an action.
const (
	Running State = "running" // also if there is nothing to do
	Failing State = "failing" // the last attempt has failed, and the action tries again
	Paused  State = "paused"
	// another machine of the cluster runs it, or none for now
	Elsewhere State = "elsewhere"
)

// Status describes a flow for operators.
type Status struct {
	Name    string         `json:"name"`
	InFile  bool           `json:"in_file" doc:"defined in flow_file, so the API cannot change it"`
	Paused  bool           `json:"paused,omitempty" doc:"it queues messages, and sends none"`
	Topics  []string       `json:"topics"`
	Problem string         `json:"problem,omitempty" doc:"why it is not running, the permission that its user lacks, or that its dead letters are full"`
	Letters int            `json:"dead_letters"`
	Actions []ActionStatus `json:"actions" doc:"if the flow has a mode, the last one is the stage $state, in which messages wait for the mode"`
	Keys    *KeyCounts     `json:"keys,omitempty" doc:"only if the flow has a mode"`
	Source  *SourceStatus  `json:"source,omitempty" doc:"only for a flow that reads from Kafka"`

	Hint      string `json:"hint,omitempty" doc:"why the mode has no effect on some results, and what to do"`
	TopicRule string `json:"topic_rule,omitempty" enum:"enabled,disabled" doc:"only for the flow of a topic rule, which is changed through the API of AWS IoT; a disabled one takes no new messages"`
}

// KeyCounts says how many keys a flow with a mode remembers.
type KeyCounts struct {
	Count  int `json:"count"`
	Silent int `json:"silent"`
}

// ActionStatus describes an action of a flow. Its counters begin anew when the flow is changed.
type ActionStatus struct {
	Name        string           `json:"name"`
	Connector   string           `json:"connector"`
	Node        string           `json:"node,omitempty" doc:"the cluster node that runs it"`
	State       State            `json:"state" enum:"running,failing,paused,elsewhere"`
	Since       time.Time        `json:"since"`
	Cause       string           `json:"cause,omitempty" doc:"why it is failing"`
	Summary     string           `json:"summary,omitempty" doc:"cause in one short sentence"`
	LastFailure string           `json:"last_failure,omitempty" doc:"why the last message failed permanently"`
	Queue       int              `json:"queue" doc:"queued messages"`
	Lag         float64          `json:"lag" doc:"the age of the oldest queued message, in seconds"`
	Latency     float64          `json:"latency" doc:"the average latency of the target's recent responses, in seconds"`
	Matched     int64            `json:"matched" doc:"messages whose topic matches FROM"`
	Passed      int64            `json:"passed" doc:"those of them that pass WHERE"`
	Filtered    int64            `json:"filtered" doc:"those of them for which WHERE is false"`
	Sent        int64            `json:"sent" doc:"messages whose results reached the target. Unlike matched, it includes retried dead letters and messages queued before the counters began"`
	Without     int64            `json:"without_result"`
	Retries     int64            `json:"retries" doc:"failed attempts"`
	Failed      map[string]int64 `json:"failed" doc:"messages that failed permanently, by cause: statement, refused, too_old"`
	Dropped     map[string]int64 `json:"dropped" doc:"messages dropped before they reached the action, by cause"`

	CutBackfill *CutBackfill `json:"cut_backfill,omitempty" doc:"is set if start = earliest could not supply the whole past"`
}

// The causes for which an action gives up a message.
const (
	byStatement = iota // or by a template
	byTarget
	byAge
)

var failureNames = [...]string{byStatement: "statement", byTarget: "refused", byAge: "too_old"}

// status collects the ActionStatus.
type status struct {
	matched, passed, filtered, sent, without, retries atomic.Int64

	failed   [len(failureNames)]atomic.Int64
	dropped  [broker.DropCauses]atomic.Int64
	consumer atomic.Pointer[broker.Consumer]
	// for each worker: when the broker has accepted its oldest message; 0: it has none
	oldest      []atomic.Int64
	failing     atomic.Uint64 // a bit for each worker whose last attempt has failed
	inAttempts  atomic.Int64  // So many messages are on their way to the target.
	unstored    atomic.Int64  // messages that have left the mailbox, and are only in memory
	resume      atomic.Pointer[time.Time]
	cutBackfill atomic.Pointer[CutBackfill]

	mu      sync.Mutex
	state   State
	since   time.Time
	cause   string // of Failing
	noted   string // the last failure
	latency time.Duration
	logged  map[string]time.Time // when the log has said each thing
	// earlier is an outage from before the restart. It is nil once an attempt has had a result.
	earlier *outage
	// isBeginningAgain is set between a run that has ended with errSpill and the next one.
	isBeginningAgain bool
}

// An outage is a time in which all attempts of an action have failed.
type outage struct {
	since time.Time
	cause string
}

// maxElsewhereInOutage is how long after a restart an action may be on another node, and still
// continue its earlier outage.
const maxElsewhereInOutage = time.Minute

// ResumeOutage tells an action of a flow with a qualified name that it was failing when the broker
// stopped. The action is Failing until its target responds, or its queue is empty.
func (s *Flows) ResumeOutage(flow, action string, since time.Time, cause string) {
	f := s.current.Load().flows[flow]
	if f == nil {
		return
	}
	for _, r := range f.runners {
		if r.a.Name == action {
			r.status.resumeOutage(outage{since: since, cause: cause})
		}
	}
}

func (s *status) resumeOutage(o outage) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.sent.Load() > 0: // the action has already recovered
	case s.state == Failing:
		s.since = o.since
	case s.state == Running:
		s.state, s.since, s.cause, s.earlier = Failing, o.since, o.cause, &o
	default:
		s.earlier = &o
	}
}

// lag returns how long the oldest message of the workers has waited.
func (s *status) lag() (longest time.Duration) {
	for i := range s.oldest {
		if at := s.oldest[i].Load(); at != 0 {
			longest = max(longest, time.Since(clock.FromSteady(at)))
		}
	}
	return longest
}

// carryOutageOver lets the next run, which begins at once, continue the present outage.
func (s *status) carryOutageOver() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isBeginningAgain = true
	if s.state == Failing {
		s.earlier = &outage{since: s.since, cause: s.cause}
	}
}

// endEarlierOutage is called when the target has responded, or no message waits. mu is held.
func (s *status) endEarlierOutage() {
	if s.earlier != nil {
		s.state, s.since, s.cause, s.earlier = Running, time.Now(), "", nil
	}
}

func (s *status) enter(state State) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wasBrieflyElsewhere := s.state == Elsewhere && time.Since(s.since) <= maxElsewhereInOutage
	if !wasBrieflyElsewhere && !s.isBeginningAgain {
		s.earlier = nil
	}
	s.state, s.since, s.cause, s.isBeginningAgain = state, time.Now(), "", false
	if state == Running && s.earlier != nil {
		s.state, s.since, s.cause = Failing, s.earlier.since, s.earlier.cause
	}
	s.failing.Store(0)
}

// say writes a line to the log, but about the same thing only once in a minute. status.mu is held.
func (r *runner) say(what, details string) {
	s := &r.status
	if time.Since(s.logged[what]) < time.Minute {
		return
	}
	if s.logged == nil {
		s.logged = make(map[string]time.Time)
	}
	s.logged[what] = time.Now()
	r.f.s.o.Log.Warn("Flow " + r.f.name + ", action " + r.a.Name + ", " + what + details + ".")
}

// fail notes that the action cannot go on for now.
func (r *runner) fail(what string, cause error) {
	s := &r.status
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != Failing {
		s.state, s.since = Failing, time.Now()
	}
	s.cause, s.earlier = r.f.tell(cause).Error(), nil
	r.say(what, ": "+s.cause)
}

// failing notes that an attempt of a worker has failed.
func (w *worker) failing(what string, cause error) {
	w.r.status.failing.Or(1 << w.number)
	w.r.fail(what, cause)
}

// works notes that a worker fails no more. The action runs again when none does.
func (w *worker) works() {
	s, bit := &w.r.status, uint64(1)<<w.number
	if s.failing.And(^bit)&bit == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == Failing && s.failing.Load() == 0 {
		s.state, s.since, s.cause = Running, time.Now(), ""
		w.r.say("has recovered", "")
	}
}

// answered notes how long the target has taken.
func (s *status) answered(took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endEarlierOutage()
	s.latency = cmp.Or(s.latency, took)
	s.latency += (took - s.latency) / 8
}

// maxPause is the longest pause that a target can ask for.
const maxPause = time.Hour

// throttle makes all workers wait, because the target has asked for that.
func (s *status) throttle(wait time.Duration) {
	if wait > 0 {
		s.resume.Store(new(time.Now().Add(min(wait, maxPause))))
	}
}

// pause returns what is left of that time.
func (s *status) pause() time.Duration {
	if at := s.resume.Load(); at != nil {
		return time.Until(*at)
	}
	return 0
}

// count counts a job that comes or goes, unless the mailbox does that.
func (s *status) count(j *job, n int64) {
	if j.delivery.Ordinal == 0 {
		s.unstored.Add(n)
	}
}

// note notes why a message was given up.
func (r *runner) note(kind int, cause error) {
	s := &r.status
	s.failed[kind].Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	if kind == byTarget {
		s.endEarlierOutage()
	}
	s.noted = cause.Error()
	r.say("gives up on a message", ": "+s.noted)
}

func (r *runner) report() ActionStatus {
	s := &r.status
	s.mu.Lock()
	defer s.mu.Unlock()
	queued := waiting(&s.consumer) + int(s.unstored.Load())
	if s.state == Failing && queued == 0 { // No attempt would ever end it.
		s.endEarlierOutage()
	}
	a := ActionStatus{
		Name: r.a.Name, Connector: r.a.Connector, State: s.state, Since: s.since, Cause: s.cause,
		Summary: errortext.Sentence(s.cause), LastFailure: s.noted, Latency: s.latency.Seconds(),
		Queue:   queued,
		Matched: s.matched.Load(), Passed: s.passed.Load(), Sent: s.sent.Load(),
		Without: s.without.Load(), Retries: s.retries.Load(), Filtered: s.filtered.Load(),
		Failed: make(map[string]int64), Dropped: make(map[string]int64),
		CutBackfill: s.cutBackfill.Load(), Lag: s.lag().Seconds(),
	}
	for i, name := range failureNames {
		a.Failed[name] = s.failed[i].Load()
	}
	for i := range s.dropped {
		if n := s.dropped[i].Load(); n > 0 {
			a.Dropped[reason.Word(broker.DropCause(i))] = n
		}
	}
	return a
}

func waiting(in *atomic.Pointer[broker.Consumer]) int {
	if c := in.Load(); c != nil {
		return max(c.Waiting(), 0)
	}
	return 0
}

// List returns all flows as this machine knows them, sorted by their qualified names.
func (s *Flows) List() []Status {
	now := s.current.Load()
	return now.list(slices.Collect(maps.Keys(now.flows)))
}

// ListOf is List for the flows of a tenant, or of "", with the names that it has given them.
func (s *Flows) ListOf(tenant string) []Status {
	now := s.current.Load()
	all := now.list(namesOf(tenant, now.flows))
	for i := range all {
		all[i].Name = shortName(all[i].Name)
	}
	return all
}

// Actions returns the actions of a flow with a qualified name, as List does.
func (s *Flows) Actions(name string) []ActionStatus {
	if now := s.current.Load(); now.flows[name] != nil {
		return now.list([]string{name})[0].Actions
	}
	return nil
}

func (now *inForce) list(names []string) (all []Status) {
	slices.Sort(names)
	for _, name := range names {
		f, problem := now.flows[name], now.flows[name].problem
		one := Status{
			Name: name, InFile: f.definition == nil, Topics: []string{}, Actions: []ActionStatus{},
			Paused: now.managed.Paused[name], TopicRule: now.managed.stateOfRule(name),
		}
		if problem == nil {
			one.Topics, one.Letters = f.Statement.Topics(), waiting(&f.dead.c)
			one.Keys, one.Hint = f.stage.keyCounts(), cmp.Or(f.Mode.Hint(), f.stage.currentHint())
			if problem = f.checkUser(); problem == nil && !one.InFile {
				problem = now.managed.checkKeys(name)
			}
			if problem == nil && f.dead.full() {
				problem = errLettersFull
			}
			problem = cmp.Or(now.checkCrashes(f), problem, now.checkBounds(f))
		}
		if problem != nil {
			one.Problem = problem.Error()
		}
		crashed := 0
		for _, r := range f.runners {
			a := r.report()
			if now.hasCrashed(r) {
				crashed++
			}
			if (one.Paused || f.standsStill() || now.hasCrashed(r)) && a.State == Running {
				a.State = Paused
			}
			one.Actions = append(one.Actions, a)
		}
		f.describeSource(&one)
		one.Paused = one.Paused || crashed > 0 && crashed == len(f.runners)
		all = append(all, one)
	}
	return all
}

// Definition returns what a flow does. Of the actions it tells only the names, unless whole is true
// and an operator has made the flow: a header may be a secret.
func (s *Flows) Definition(name string, whole bool) (Definition, error) {
	if f := s.current.Load().flows[name]; whole && f != nil && f.definition != nil {
		return *f.definition, nil
	}
	f, err := s.find(name)
	if err != nil {
		return Definition{}, err
	}
	d := Definition{SQL: f.Statement.Text(), Actions: []Keys{}}
	d.Profile = f.Statement.Profile().String()
	if f.Mode != nil {
		d.ModeKeys = f.Mode.Keys
	}
	for _, a := range f.Actions {
		d.Actions = append(d.Actions, Keys{"name": a.Name, "connector": a.Connector})
	}
	return d, nil
}

// Connector describes a connector. ConnectorForm has more of its keys.
type Connector struct {
	Name    string `json:"name"`
	Type    string `json:"type"`
	Product string `json:"product,omitempty" doc:"its name in /connector-products, if known"`
	Host    string `json:"host,omitempty"`
	InFile  bool   `json:"in_file"`
	Problem string `json:"problem,omitempty" doc:"it needs its secret again, or its secrets cannot be encrypted"`
}

// Connectors returns those of a tenant, or of "", sorted by their names.
func (s *Flows) Connectors(tenant string) (all []Connector) {
	now := s.current.Load()
	for name, kind := range now.file.baseOf(tenant).Types {
		all = append(all, Connector{Name: name, Type: kind, InFile: true})
	}
	for _, name := range now.managed.connectorsOf(tenant) {
		c, sealed := now.managed.Sealed[name]
		one := Connector{Name: shortName(name)}
		if keys, open := now.managed.Connectors[name]; open {
			c, one.Product = describe(keys), productOf(keys).Name
		} else {
			one.Problem = lockedError(name).Error()
		}
		if one.Type, one.Host = c.Type, c.Host; !sealed && tenant == "" { // it may name a file
			one.Problem, _ = s.secrets.unsealed.Load().(string)
		}
		all = append(all, one)
	}
	slices.SortFunc(all, func(a, b Connector) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
