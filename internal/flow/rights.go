package flow

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// user is the MQTT user whose rights a flow has.
type user struct {
	client *broker.Client
	mount  string // all topics of the flow must begin with it
}

// reaches reports whether a topic name is below the mount point, or a filter may match one that is.
func (u *user) reaches(name string) bool {
	i := strings.IndexAny(name, "+#")
	return strings.HasPrefix(name, u.mount) || i >= 0 && strings.HasPrefix(u.mount, name[:i])
}

// forges reports whether a message to a topic would pass for one of the broker, or of AWS IoT.
func (u *user) forges(name string) bool {
	return IsEventOrLetter(name) || broker.Reserved([]byte(strings.TrimPrefix(name, u.mount)))
}

// hasUser reports whether the flow has only the rights of a user. A flow of flow_file may do
// everything, unless it is a source that names one.
func (f *running) hasUser() bool {
	return f.definition != nil || f.Source != nil && f.Source.User != nil
}

// userName returns the name of that user. It is "" for an anonymous client.
func (f *running) userName() string {
	if f.definition != nil {
		return f.definition.User
	}
	return *f.Source.User
}

// needsNoUser reports whether a flow notifies an admin of the broker. The access rules must not
// switch that off. d is nil for a flow of flow_file.
func (d *Definition) needsNoUser(compiled *flowfile.Flow) bool {
	return d != nil && d.ByAdmin && compiled.OnlyNotifies
}

// watchesWithoutUser reports whether the flow gets messages for which nobody has checked a right.
// It may use their topics, and nothing else.
func (f *running) watchesWithoutUser() bool {
	return f.definition.needsNoUser(f.Flow) && f.OnlyWatchesTopics
}

// mayKeepPayload reports whether a dead letter may have the payload of a message. It may not if the
// flow can have queued the message without a user, unless it now has a user who may read it.
func (r *runner) mayKeepPayload(m *store.Message) bool {
	f := r.f
	if !f.s.current.Load().managed.Watched[f.name] {
		return !f.watchesWithoutUser() || !r.isStage()
	}
	if f.definition.needsNoUser(f.Flow) {
		return strings.HasPrefix(m.Topic, lang.ProblemTopics)
	}
	// The second case is a topic that the user may read, and that the flow no longer selects.
	return f.mayRead(m) || f.may(broker.ActionSubscribe, m) && f.may(broker.ActionReceive, m)
}

// subscribedFilters returns the filters for which the user needs the right to subscribe.
func (f *running) subscribedFilters() []string {
	if f.Source != nil || f.definition.needsNoUser(f.Flow) {
		return nil
	}
	return f.Statement.Topics()
}

func (f *running) login() {
	c, mount := f.s.o.Client(mailboxIDs+f.name, f.userName())
	f.user.Store(&user{c, mount})
}

const loginTime = 2 * time.Second

// stayLoggedIn follows the groups and roles of the user, which dynamic security may change.
func (f *running) stayLoggedIn(ctx context.Context) {
	if f.tenant != "" {
		f.holdTenant(ctx)
		return
	}
	for clock.Sleep(ctx, loginTime) {
		f.login()
	}
}

// may reports whether the user of the flow may do something with a message, or with a filter.
func (f *running) may(action broker.Action, m *store.Message) bool {
	return allows(f.s.o.Authorizer, f, action, m)
}

// allows is like running.may, and asks a given Authorizer.
func allows(a broker.Authorizer, f *running, action broker.Action, m *store.Message) bool {
	if action != broker.ActionPublish && f.definition.needsNoUser(f.Flow) {
		return true
	}
	u := f.user.Load()
	if u == nil { // for a tenant the message is queued, and a worker asks again
		return f.tenant == "" || action != broker.ActionPublish
	}
	if !u.reaches(m.Topic) || action == broker.ActionPublish && u.forges(m.Topic) {
		return false
	}
	name := m.Topic
	if action == broker.ActionPublish {
		name = broker.DelaysOf(f.s.o.Broker).Target(name)
	}
	return a.Authorize(broker.Access{
		Client: u.client, Action: action, Topic: []byte(name), QoS: m.QoS, Retain: m.Retain,
		Size: len(m.Payload),
	})
}

// mayRead reports whether the flow may get a message. It asks the rules of now. Basic Ingest
// needs no right, because its publisher has chosen the flow.
func (f *running) mayRead(m *store.Message) bool {
	if isMadeUp(m) {
		return false
	}
	return f.definition == nil || f.ingests(m.Topic) || f.may(broker.ActionReceive, m) &&
		slices.ContainsFunc(f.Statement.Topics(), func(filter string) bool {
			return topic.Match(filter, strings.TrimPrefix(m.Topic, f.mount)) &&
				f.may(broker.ActionSubscribe, &store.Message{Topic: f.mount + filter})
		})
}

// isMadeUp reports whether a client has published what looks like an event or a letter. A bridge
// may bring the events of AWS IoT.
func isMadeUp(m *store.Message) bool {
	return m.ClientID != "" && IsEventOrLetter(m.Topic) &&
		(isOwn(m.Topic) || m.ListenerName() != broker.LinkListener)
}

// IsEventOrLetter reports whether flows believe what a message to a topic says about a client.
// Nobody may publish there in the name of the broker.
func IsEventOrLetter(name string) bool {
	return isOwn(name) || strings.HasPrefix(inTenant(name), awsTopics)
}

// inTenant returns a topic without the prefix of its tenant, if it has one.
func inTenant[S string | []byte](name S) S {
	_, rest := broker.SplitTenant(name)
	return rest
}

// isBrokers reports whether a topic has a meaning to the broker, also below a tenant's prefix.
func isBrokers(name []byte) bool {
	return broker.Reserved(inTenant(name)) || broker.IsControl(inTenant(name))
}

// isOwn reports whether a topic is one of those that this package publishes to.
func isOwn(name string) bool {
	name = inTenant(name)
	return strings.HasPrefix(name, mailboxIDs) || strings.HasPrefix(name, lang.EventTopics)
}

// checkRights returns the first right that the flow lacks, as far as no message is needed to tell.
func (f *running) checkRights() error {
	if !f.hasUser() {
		return nil
	}
	checker := cmp.Or(f.s.o.Checker, f.s.o.Authorizer)
	hasRight := func(action broker.Action, name string) bool {
		return allows(checker, f, action, &store.Message{Topic: f.mount + name})
	}
	for _, filter := range f.subscribedFilters() {
		if !hasRight(broker.ActionSubscribe, filter) {
			return f.denied("subscribe to", filter)
		}
	}
	for _, texts := range f.Topics() {
		if len(texts) == 1 && !hasRight(broker.ActionPublish, texts[0]) {
			return f.denied("publish to", texts[0])
		}
	}
	return nil
}

// checkUser is checkRights, and also finds a filter whose messages would all be dropped. That does
// not hold up the messages of other filters.
func (f *running) checkUser() error {
	if f.standsStill() {
		return errStandsStill
	}
	if err := f.checkRights(); err != nil || f.definition == nil {
		return err
	}
	for _, filter := range f.subscribedFilters() {
		if may := f.s.o.MayReceive; may != nil && !may(f.user.Load().client, filter) {
			return f.denied("read any topic of", filter)
		}
	}
	return nil
}

func (f *running) denied(action, name string) error {
	err := fmt.Errorf("the user %s may not %s %s",
		cmp.Or(f.userName(), "without a name"), action, name)
	if u := f.user.Load(); !u.reaches(f.mount + name) {
		return fmt.Errorf("%w: expected a topic that begins with its mount_point, %s", err, u.mount)
	}
	return err
}
