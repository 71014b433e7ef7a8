package flow

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/lang"
	kafkasource "github.com/uniomq/unio/internal/flow/source"
	"github.com/uniomq/unio/internal/lib/limits/fairpool"
	"github.com/uniomq/unio/internal/lib/value"
	"github.com/uniomq/unio/store"
)

// mailboxIDs is how the ids of all mailboxes begin, and the topics that flows use themselves.
const mailboxIDs = "$flow/"

// running is a flow that is in force.
type running struct {
	*flowfile.Flow // nil with a problem, as source and dead are
	s              *executor
	name           string // qualified
	tenant, mount  string // "": the flow is the broker's own
	source         *source
	definition     *Definition  // nil: the flow is one of flow_file
	ingest         string       // the filter of its topics of Basic Ingest; "": it has none
	shadows        bool         // it reads some
	bounds         tenantBounds // as they were when the flow started
	inputs         digest       // see made.inputsOf; zero for a flow of flow_file
	problem        error        // why it cannot run; its messages wait meanwhile
	// whose rights the flow has; nil: it may do everything, or its tenant is not known yet
	user     atomic.Pointer[user]
	known    chan struct{} // closed when the flow of a tenant has a user
	logOut   context.CancelFunc
	logins   sync.WaitGroup
	runners  []*runner // of the actions, and last that of the stage
	stage    *stage    // nil: the flow has no mode
	results  string    // the topic on which the stage gives its results to the actions
	endDrain func()    // nil with a stage; see startDrain
	dead     *letters
	reader   *kafkasource.Reader       // nil: the flow has no source
	trace    atomic.Pointer[chan Step] // nil: nobody watches
	// tombstones counts the records of the source that were dropped under tombstoneCause.
	tombstones atomic.Int64

	// disabled is true while the flow is that of a disabled topic rule. It then takes no new
	// messages, and still sends those that are queued.
	disabled atomic.Bool

	inheritedBirths latestBirths // It does not change after the start.
}

// executor has what running flows share.
type executor struct {
	*environment
	births    *birthIndex
	mailboxes *mailboxes

	events     *events
	slots      *workerSlots
	sourceTurn kafkasource.Turn
	// largeResults has slots for each tenant: see worker.needsLargeSlot.
	largeResults fairpool.Slots
}

// newWithoutActions returns a flow whose rights can be checked, and that cannot be started.
func (s *executor) newWithoutActions(name string, from *source, d *Definition) *running {
	f := &running{
		Flow: from.Flows[shortName(name)], s: s, name: name, source: from, definition: d,
		tenant: from.tenant, mount: from.mount, known: make(chan struct{}),
		results: resultTopic(name),
		dead: &letters{
			s: s, flow: name, id: mailboxIDs + name,
			topic: from.mount + deadTopics + shortName(name),
		},
	}
	f.shadows = f.NeedsShadows()
	if s.current.Load().things && !f.readsEvents() && f.Source == nil {
		f.ingest = f.mount + lang.IngestTopics + shortName(name) + "/#"
	}
	if f.hasUser() && f.tenant == "" {
		f.login()
	}
	return f
}

func (s *executor) newRunning(name string, from *source, d *Definition) *running {
	f := s.newWithoutActions(name, from, d)
	f.reader = f.newReader()
	for _, a := range f.Actions {
		f.addRunner(a, f.Mode == nil)
	}
	if f.Mode != nil {
		f.stage = &stage{r: f.addRunner(f.Stage(), true)}
	}
	return f
}

// addRunner adds the runner of an action or of the stage. getsMessages is false for one that gets
// only the results of the stage.
func (f *running) addRunner(a *flowfile.Action, getsMessages bool) *runner {
	r := &runner{f: f, a: a, id: mailboxIDs + f.name + "/" + a.Name}
	r.busy, r.crashKeys = make(chan struct{}, 1), f.crashKeysOf(a)
	r.stopping, r.beginStop = context.WithCancel(context.Background())
	r.retries = f.retryTopic(a.Name)
	r.status.oldest = make([]atomic.Int64, a.Workers)
	r.status.enter(Elsewhere)
	if a.NeedsBirths {
		r.births = f.s.births.birthsFor(r.id)
	}
	if a.NeedsBirths && getsMessages && f.s.clustered {
		r.standby = &standby{seen: births{limit: r.births.limit}}
	}
	f.runners = append(f.runners, r)
	return r
}

func (f *running) start() {
	if f.problem != nil {
		return
	}
	if f.hasUser() {
		var ctx context.Context
		ctx, f.logOut = context.WithCancel(context.Background())
		f.logins.Go(func() { f.stayLoggedIn(ctx) })
	}
	f.dead.start()
	if f.stage != nil {
		f.stage.r.start()
	}
	for _, r := range f.actionRunners() {
		r.start()
	}
	if f.stage == nil {
		f.endDrain = f.startDrain()
	}
}

// end ends the flow. It removes the mailboxes that the flow after it does not need; that may be
// nil.
func (f *running) end(after *running) {
	if f.problem != nil {
		ids, _ := remembered(f.s.o.Broker.Store()) // the next start tries again
		for id := range ids {
			if strings.HasPrefix(id+"/", mailboxIDs+f.name+"/") && !after.keeps(id) {
				f.s.mailboxes.forget(id)
			}
		}
		return
	}
	end := func(id string, stop func()) {
		stop()
		if !after.keeps(id) || after.problem != nil {
			if after.keeps(id) || f.definition == nil { // Otherwise the queue is deleted.
				f.s.mailboxes.keepUnsent(id)
			}
			f.s.mailboxes.closeMailbox(id)
		}
		switch {
		case after.keeps(id):
		case f.definition == nil: // It is from flow_file.
			f.s.mailboxes.retire(id, after == nil)
		default:
			f.s.mailboxes.forget(id)
		}
	}
	var all sync.WaitGroup
	for _, r := range f.runners {
		all.Go(func() { end(r.id, r.stop) })
	}
	all.Wait()
	if f.stage == nil {
		f.endDrain()
		if found, _ := f.hasHadStage(); found { // After an error the next start removes it.
			end(f.stageID(), func() {})
		}
	}
	end(f.dead.id, f.dead.stop)
	f.s.mailboxes.closeMailbox(f.dead.id)
	if f.hasUser() {
		f.logOut()
		f.logins.Wait()
	}
	if f.definition != nil {
		f.source.Close()
	}
}

// keeps reports whether the flow needs a mailbox that it once had. f may be nil.
func (f *running) keeps(id string) bool {
	return f != nil && (f.problem != nil || id == f.dead.id || id == f.stageID() ||
		slices.ContainsFunc(f.runners, func(r *runner) bool { return r.id == id }))
}

// tell returns an error as operators may see it: short, and without secrets. A target may repeat
// them in its answer.
func (f *running) tell(err error) error { return f.source.tell(err) }

func (s *source) tell(err error) error {
	text := err.Error()
	for _, secret := range s.Secrets {
		text = strings.ReplaceAll(text, secret, "***")
	}
	if s.tenant != "" {
		text = ownAddresses.ReplaceAllString(text, "")
	}
	return errors.New(strings.Join(strings.Fields(fmt.Sprintf("%.500s", text)), " "))
}

// fill makes of a message of the broker one for statements.
func (s *source) fill(to *lang.Message, m *store.Message, id string) {
	to.Reset()
	to.ID, to.Topic, to.Payload, to.QoS, to.Retain = id, m.Topic, m.Payload, m.QoS, m.Retain
	to.ClientID, to.Username, to.Properties = m.ClientID, m.Username, m.Properties
	to.Expires, to.Timestamp, to.Hops = m.ExpiresAt(), m.AcceptedAt(), m.Hops
	to.Event, to.Fields, to.Peer = "", value.Value{}, netip.Addr{}
	if m.Address != nil {
		to.Peer = *m.Address
	}
	to.ClientAttrs = m.Attributes()
	to.Schemas, to.Node = s.Schemas, node
	if s.tenant != "" {
		to.Topic, to.Node = strings.TrimPrefix(m.Topic, s.mount), "unio"
	}
	to.ReadEvent()
}

var node, _ = os.Hostname() // without one the attribute is undefined
