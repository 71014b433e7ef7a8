package mosqlog

import (
	"fmt"
	"hash/maphash"
	"sync"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/limits/lograte"
	"github.com/uniomq/unio/internal/observe/reason"
)

// TellDenials makes the Observer log what clients are not allowed to do. why returns the reason,
// for example the rule. It is called for each denial that is within the limits, even if the log
// does not take notices. TellDenials must be called before Events.
func (o *Observer) TellDenials(why func(broker.Access) *reason.Reason) { o.why = why }

// denials limits the lines about denials. If a client tries the same thing repeatedly, it causes
// one line a minute. The same applies if it subscribes to more topics than it may receive. The
// limits of one client do not affect the lines about another client.
type denials struct {
	budget *lograte.Budget[denial] // by client and action

	mu     sync.Mutex // guards the fields below
	since  time.Time  // start of the period
	seed   maphash.Seed
	logged map[uint64]struct{} // hashes of the logged denials, because topics may be long
}

// A denial identifies denials that are logged only once. For deliveries the topic is empty, because
// there may be as many topics as messages.
type denial struct {
	tenant string
	client string
	action broker.Action
	topic  string
}

// deniedEach is the largest number of lines in a minute about denials of one action to one client.
// deniedAll is the largest number of all such lines in a minute.
const (
	deniedEach = 60
	deniedAll  = 6000
)

func newDenials(period time.Duration) denials {
	return denials{
		budget: &lograte.Budget[denial]{Each: deniedEach, All: deniedAll, Period: period},
	}
}

// enter reports whether a denial may be logged. left is the number of denials that were not logged
// since the last logged one.
func (d *denials) enter(now time.Time, what denial) (ok bool, left int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.logged == nil || now.Sub(d.since) >= d.budget.Period {
		d.since, d.seed, d.logged = now, maphash.MakeSeed(), map[uint64]struct{}{}
	}
	hash := maphash.Comparable(d.seed, what)
	if _, logged := d.logged[hash]; logged || len(d.logged) >= deniedAll {
		d.budget.Refuse(1)
		return false, 0
	}
	ok, left = d.budget.TakeFor(now, what.tenant, denial{client: what.client, action: what.action})
	if ok {
		d.logged[hash] = struct{}{}
	}
	return ok, left
}

// denied logs an action that a client is not allowed to do.
func (o *Observer) denied(a broker.Access) {
	what := denial{tenant: a.Client.TenantName(), client: a.Client.ID, action: a.Action}
	if a.Action != broker.ActionReceive {
		what.topic = string(a.Topic)
	}
	ok, left := o.denials.enter(time.Now(), what)
	if !ok {
		return
	}
	if left > 0 {
		o.printf(LevelNotice, "%d more denials are not listed.", left)
	}
	r := o.why(a)
	line := "Denied " + attempt(&a) + ": " + r.Text
	o.event(LevelNotice, a.Client, r, string(a.Topic), line)
}

// attempt describes what a client has tried.
func attempt(a *broker.Access) string {
	who, flags := name(a.Client), fmt.Sprintf("(q%d, r%d)", a.QoS, bit(a.Retain))
	switch a.Action {
	case broker.ActionPublish:
		if a.Source {
			return fmt.Sprintf("delivery of the retained message '%s', which client %s may not publish",
				a.Topic, who)
		}
		return fmt.Sprintf("publish of client %s to '%s' %s", who, a.Topic, flags)
	case broker.ActionWill:
		return fmt.Sprintf("will of client %s to '%s' %s", who, a.Topic, flags)
	case broker.ActionReceive:
		return fmt.Sprintf("delivery to client %s of '%s' %s", who, a.Topic, flags)
	case broker.ActionSubscribe:
		return fmt.Sprintf("subscribe of client %s to '%s' (q%d)", who, a.Topic, a.QoS)
	case broker.ActionUnsubscribe:
		return fmt.Sprintf("unsubscribe of client %s from '%s'", who, a.Topic)
	default:
		return "connect of client " + who
	}
}
