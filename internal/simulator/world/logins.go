package world

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/internal/simulator/simnet"
	"github.com/uniomq/unio/mqtt"
)

// loginAddresses is the group of addressOf for the logins.
const loginAddresses = 100

// password is one that the operator has given to a user.
type password struct {
	number int // It is the Value of its history.Change.
	text   string
}

// login is the client of a plan.Login. One goroutine owns it.
type login struct {
	*plan.Login
	world    *world
	stack    *simnet.Stack
	random   *rand.Rand
	messages int
	settled  <-chan struct{} // It is closed when all faults are over.
}

// startLogins starts the logins and their operator, who is one of the world's tasks. The function
// that it returns lets each login try all its passwords, and then reads the streams.
func (w *world) startLogins() (finish func()) {
	settled := make(chan struct{})
	var running sync.WaitGroup
	for i := range w.plan.Logins {
		l := w.newLogin(&w.plan.Logins[i], i)
		l.settled = settled
		running.Go(l.live)
	}
	w.tasks.Go(w.makeChanges)
	return func() {
		close(settled)
		running.Wait()
		if w.plan.Changes(plan.Filter) {
			w.readLoginStreams()
		}
	}
}

func (w *world) newLogin(planned *plan.Login, index int) *login {
	stack := w.network.AddHost(addressOf(loginAddresses, index)).NewStack()
	stack.Unbounded = true
	return &login{
		Login: planned, world: w, stack: stack,
		random: rand.New(rand.NewPCG(w.plan.Seed, hash(planned.User+planned.ID))),
	}
}

// live makes one visit after the other. Like a device, a login that was disconnected first tries
// its old password again.
func (l *login) live() {
	var last *history.Visit
	var current password
	for l.pause() {
		known := l.passwords()
		switch {
		case len(known) == 0:
			continue
		case last != nil && last.Accepted() && last.Ending == history.Dropped:
		case l.random.IntN(5) == 0:
			current = known[l.random.IntN(len(known))]
		default:
			current = known[len(known)-1]
		}
		last = l.visit(current, l.between(3*time.Second, 40*time.Second))
	}
	for _, p := range l.passwords() {
		l.visit(p, 0)
	}
}

// between returns a random time. It is longer after the plan's last step, when little is left to
// find, and each message still costs CPU time.
func (l *login) between(least, most time.Duration) time.Duration {
	d := least + time.Duration(l.random.Int64N(int64(most-least)))
	if l.world.now() > time.Duration(l.world.plan.Length) {
		return 4 * d
	}
	return d
}

// pause waits between two visits, and reports whether another one is to follow.
func (l *login) pause() bool {
	longest := 4 * time.Second
	if l.Device || l.InConsole {
		longest = 20 * time.Second // Each of its visits costs an Argon2 hash.
	}
	select {
	case <-time.After(l.between(longest/10, longest)):
		return true
	case <-l.settled:
		return false
	}
}

// passwords returns those that the user has ever had, the newest one last.
func (l *login) passwords() (all []password) {
	l.world.record(func(*history.History) { all = slices.Clone(l.world.settings.given[l.User]) })
	return all
}

// visit logs in at any node, subscribes, and publishes now and then. A visit without a length
// publishes once on each topic instead. It returns nil if the node cannot be reached.
func (l *login) visit(p password, length time.Duration) *history.Visit {
	v := l.connect(p)
	if v == nil {
		return nil
	}
	l.world.record(func(h *history.History) { h.Logins.Visits = append(h.Logins.Visits, v.Visit) })
	defer v.close()
	if !v.awaitAnswers() || !v.Accepted() {
		return v.Visit
	}
	for _, name := range plan.LoginTopics {
		v.subscribe(name)
		if length == 0 {
			v.publish(name, l.nextMessageID(), false)
		}
	}
	for end := l.world.now() + length; v.awaitAnswers() && l.world.now() < end; {
		if !v.listen(l.between(time.Second, 3*time.Second), l.settled) {
			break
		}
		name := plan.LoginTopics[l.random.IntN(len(plan.LoginTopics))]
		isLarge := l.world.plan.Changes(plan.SizeLimit) && l.random.IntN(8) == 0
		v.publish(name, l.nextMessageID(), isLarge)
	}
	return v.Visit
}

func (l *login) nextMessageID() string {
	l.messages++
	return fmt.Sprint(l.User, "@", l.ID, ".", l.messages)
}

// connect sends CONNECT to any node. It returns nil if that cannot be reached.
func (l *login) connect(p password) *visit {
	members := l.world.members(0)
	v := dialVisit(l, members[l.random.IntN(len(members))])
	if v == nil {
		return nil
	}
	v.Password = p.number
	connect := &mqtt.Connect{
		Version: mqtt.V5, ClientID: l.ID, CleanStart: !l.Persistent, KeepAlive: 60,
		HasUsername: l.User != "", Username: l.User,
		HasPassword: l.User != "", Password: []byte(p.text),
	}
	if l.Persistent {
		const week = 7 * 24 * 60 * 60
		connect.Properties.SetSessionExpiry(week)
	}
	v.send(connect)
	return v
}

// readLoginStreams reads both streams through the API, and the past of each topic over MQTT.
func (w *world) readLoginStreams() {
	streams := make(map[string][]*history.Delivery)
	for _, name := range []string{plan.ChangingStream, plan.CompleteStream} {
		o := newObject(&plan.Object{Kind: plan.Stream, Name: name})
		content, err := o.readPages(w.members(0)[0].api, "", w.now())
		if err != nil {
			w.complain(history.Complaint{
				Rule: history.Unfinished, Subject: "read", Text: err.Error(),
			})
			return
		}
		streams[name] = content
	}
	past := w.readPast()
	w.record(func(h *history.History) { h.Logins.Streams, h.Logins.Past = streams, past })
}

// readPast returns what an anonymous client gets from $s/earliest/, by the topic.
func (w *world) readPast() map[string][]*history.Delivery {
	past := make(map[string][]*history.Delivery)
	reader := w.newLogin(&plan.Login{ID: "reader-of-logins"}, len(w.plan.Logins))
	v := reader.connect(password{})
	if v == nil {
		return past
	}
	defer v.close()
	for _, name := range plan.LoginTopics {
		v.subscribe("$s/earliest/" + name)
	}
	v.awaitAnswers()
	for got := -1; got < len(v.Deliveries); {
		got = len(v.Deliveries)
		v.listen(time.Second, nil)
	}
	for _, d := range v.Deliveries {
		past[d.Topic] = append(past[d.Topic], d)
	}
	return past
}
