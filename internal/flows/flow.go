package flows

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/value"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// mailboxIDs is how the ids of all mailboxes begin, and the topics that flows use themselves.
const mailboxIDs = "$flow/"

// running is a flow that is in force.
type running struct {
	*flowfile.Flow // nil with a problem, as source and dead are
	s              *Flows
	name           string
	source         *source
	definition     *Definition // nil: the flow is one of flow_file
	problem        error       // why it cannot run; its messages wait meanwhile
	// whose rights the flow has; nil: it may do everything
	client  atomic.Pointer[broker.Client]
	ended   chan struct{}
	logins  sync.WaitGroup
	runners []*runner
	dead    *letters
	trace   atomic.Pointer[chan Step] // nil: nobody watches
}

func (s *Flows) newRunning(name string, from *source, d *Definition) *running {
	f := &running{
		Flow: from.Flows[name], s: s, name: name, source: from, definition: d,
		dead: &letters{s: s, flow: name, id: mailboxIDs + name}, ended: make(chan struct{}),
	}
	if d != nil {
		f.login()
	}
	for _, a := range f.Actions {
		r := &runner{f: f, a: a, id: mailboxIDs + name + "/" + a.Name}
		r.status.oldest = make([]atomic.Int64, a.Workers)
		r.status.enter(Elsewhere)
		f.runners = append(f.runners, r)
	}
	return f
}

func (f *running) login() { f.client.Store(f.s.o.Client(mailboxIDs+f.name, f.definition.User)) }

// stayLoggedIn follows the groups and roles of the user, which dynamic security may change.
func (f *running) stayLoggedIn() {
	for {
		select {
		case <-time.After(2 * time.Second):
			f.login()
		case <-f.ended:
			return
		}
	}
}

func (f *running) start() {
	if f.problem != nil {
		return
	}
	if f.definition != nil {
		f.logins.Go(f.stayLoggedIn)
	}
	f.dead.start()
	for _, r := range f.runners {
		r.start()
	}
}

// end ends the flow. It removes the mailboxes that the flow after it does not need; that may be
// nil.
func (f *running) end(after *running) {
	if f.problem != nil {
		ids, _ := remembered(f.s.o.Broker.Store()) // the next start tries again
		for id := range ids {
			if strings.HasPrefix(id+"/", mailboxIDs+f.name+"/") && !after.keeps(id) {
				f.s.forget(id)
			}
		}
		return
	}
	end := func(id string, stop func()) {
		if stop(); !after.keeps(id) {
			f.s.forget(id)
		}
	}
	var all sync.WaitGroup
	for _, r := range f.runners {
		all.Go(func() { end(r.id, r.stop) })
	}
	all.Wait()
	end(f.dead.id, f.dead.stop)
	if f.definition != nil {
		close(f.ended)
		f.logins.Wait()
		f.source.Close()
	}
}

// keeps reports whether the flow needs a mailbox that it once had. f may be nil.
func (f *running) keeps(id string) bool {
	return f != nil && (f.problem != nil || id == f.dead.id ||
		slices.ContainsFunc(f.runners, func(r *runner) bool { return r.id == id }))
}

// may reports whether the user of the flow may do something with a message, or with a filter.
func (f *running) may(action broker.Action, m *store.Message) bool {
	c := f.client.Load()
	return c == nil || f.s.o.Authorizer.Authorize(broker.Access{
		Client: c, Action: action, Topic: []byte(m.Topic), QoS: m.QoS, Retain: m.Retain,
		Size: len(m.Payload),
	})
}

// mayRead reports whether the flow may get a message. It asks the rules of now.
func (f *running) mayRead(m *store.Message) bool {
	if isMadeUp(m) {
		return false
	}
	return f.definition == nil || f.may(broker.ActionReceive, m) &&
		slices.ContainsFunc(f.Statement.Topics(), func(filter string) bool {
			return topic.Match(filter, m.Topic) &&
				f.may(broker.ActionSubscribe, &store.Message{Topic: filter})
		})
}

// isMadeUp reports whether a client has published what looks like an event or a letter.
func isMadeUp(m *store.Message) bool { return m.ClientID != "" && isOwn(m.Topic) }

// isOwn reports whether a topic is one of those that this package publishes to.
func isOwn(name string) bool {
	return strings.HasPrefix(name, mailboxIDs) || strings.HasPrefix(name, flow.EventTopics)
}

// checkRights returns the first right that the flow lacks, as far as no message is needed to tell.
func (f *running) checkRights() error {
	if f.definition == nil {
		return nil
	}
	for _, filter := range f.Statement.Topics() {
		if !f.may(broker.ActionSubscribe, &store.Message{Topic: filter}) {
			return f.denied("subscribe", filter)
		}
	}
	for _, texts := range f.Topics() {
		if len(texts) == 1 && !f.may(broker.ActionPublish, &store.Message{Topic: texts[0]}) {
			return f.denied("publish", texts[0])
		}
	}
	return nil
}

func (f *running) denied(action, name string) error {
	return fmt.Errorf("the user %s may not %s to %s",
		cmp.Or(f.definition.User, "without a name"), action, name)
}

// tell returns an error as operators may see it: short, and without secrets. A target may repeat
// them in its answer.
func (f *running) tell(err error) error {
	text := err.Error()
	for _, secret := range f.source.Secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	return errors.New(strings.Join(strings.Fields(fmt.Sprintf("%.500s", text)), " "))
}

// fill makes of a message of the broker one for statements.
func (s *source) fill(to *flow.Message, m *store.Message, id string) {
	to.Reset()
	to.ID, to.Topic, to.Payload, to.QoS, to.Retain = id, m.Topic, m.Payload, m.QoS, m.Retain
	to.ClientID, to.Username, to.Properties = m.ClientID, m.Username, m.Properties
	to.Expires, to.Timestamp, to.Hops = m.ExpiresAt(), m.AcceptedAt(), m.Hops
	to.Event, to.Fields, to.Peer = "", value.Value{}, netip.Addr{}
	if m.Address != nil {
		to.Peer = *m.Address
	}
	to.Schemas, to.Node = s.Schemas, node
	to.ReadEvent()
}

var node, _ = os.Hostname() // without one the attribute is undefined
