package check

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// story has the events that explain a violation.
type story struct {
	events   []event
	suspects plan.Suspects
}

type event struct {
	at   time.Duration
	text string
}

func (s *story) add(at time.Duration, format string, args ...any) {
	e := event{at, fmt.Sprintf(format, args...)}
	if at != never && !slices.Contains(s.events, e) {
		s.events = append(s.events, e)
	}
}

func (s *story) suspect(c *history.Client) {
	if !slices.Contains(s.suspects.Clients, c.ID) {
		s.suspects.Clients = append(s.suspects.Clients, c.ID)
	}
}

// maxEvents is how many lines a story has at most.
const maxEvents = 60

func (s *story) lines() (all []string) {
	slices.SortStableFunc(s.events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	for _, e := range s.events {
		all = append(all, history.Clock(e.at)+" "+e.text)
	}
	if len(all) > maxEvents {
		gap := fmt.Sprintf("          (%d more events)", len(all)-maxEvents+1)
		all = slices.Concat(all[:maxEvents*2/3], []string{gap}, all[len(all)-maxEvents/3+1:])
	}
	return all
}

// tell returns the story of a violation: the faults, and what the clients in question have seen.
func (m *model) tell(v *violation) *story {
	s := &story{suspects: plan.Suspects{Until: v.at}}
	from := v.at
	if v.since > 0 {
		from = v.since
	}
	messages := []*publication{v.publication, v.other}
	if v.shared != nil {
		messages = slices.Concat(v.shared.changes[:]...)
	}
	for _, p := range messages {
		if p != nil {
			m.tellMessage(s, p)
			from = min(from, p.message.Sent)
		}
	}
	for _, sub := range append(slices.Clip(v.group), v.subscription) {
		if sub != nil {
			s.tellClient(sub.session.client, from, v.at)
			s.tellRequest(sub.session.client, sub.request)
		}
	}
	if conn := v.connection; conn != nil {
		s.tellClient(conn.Client, min(from, conn.Sent)-history.Recovery, v.at)
	}
	for _, d := range []*history.Delivery{v.earlier, v.delivery} {
		if d != nil && d.Connection != nil {
			s.tellDelivery(d)
		}
	}
	if sub := v.subscription; sub != nil && v.other != nil && sub.session.got(v.other) != nil {
		s.tellDelivery(sub.session.got(v.other))
	}
	m.tellObjects(s, v)
	m.tellLogins(s, v)
	for _, d := range m.Disturbances {
		if d.From <= v.at {
			s.tellDisturbance(d)
		}
	}
	s.add(v.at, "=> %s", v.text)
	if v.rule == lost {
		m.tellQueues(s, v)
	}
	return s
}

// tellQueues says why a full queue does not explain a loss.
func (m *model) tellQueues(s *story, v *violation) {
	for _, sub := range v.receivers() {
		id, shortUntil := sub.session.client.ID, m.roomShortUntil(sub.session)
		longest := m.longestQueue(sub.session, v.publication, m.dropsOldest(), anyPublication)
		switch {
		case m.setup.MaxQueued > 0 || sub.qosOf(v.publication) == 0:
			s.add(v.at, "   The queue of %s had at most %d of %d messages.", id, longest,
				m.sessionFloor())
		case shortUntil < v.publication.earliest:
			s.add(v.at, "   The queue of %s had no limit, and enough room.", id)
		default:
			s.add(v.at, "   The queue of %s had at most %d messages, a floor of %d, and "+
				"little room until %s.", id, longest, m.sessionFloor(),
				strings.TrimSpace(history.Clock(shortUntil)))
		}
	}
	if drops := m.Sites[v.site].Counters[queueFull]; drops > 0 && len(v.receivers()) > 0 {
		s.add(v.at, "   The site has counted %v drops as queue_full, and %v earlier losses need them.",
			drops, m.spent[counter{v.site, queueFull}])
	}
}

// tellObjects tells of the streams, queues and flows that a message has met, and of what their
// workers have done with it.
func (m *model) tellObjects(s *story, v *violation) {
	for _, o := range m.Objects {
		isMet := o == v.object
		for p := v.publication; p != nil; p = p.parent {
			isMet = isMet || mayTake(o, p) &&
				(p != v.publication || v.subscription != nil && v.subscription.source != live)
		}
		if isMet {
			s.add(o.Created, "site %d has the %s %s for %s%s%s", o.Site, o.Kind, o.Name,
				o.Space.Prefix(), o.Filter,
				words(map[string]bool{
					string(o.Mode): o.Mode != "", "in the file": o.InFile,
					fmt.Sprint("keep ", o.Keep):           o.Keep > 0,
					fmt.Sprint("at most ", o.MaxMessages): o.MaxMessages > 0,
				}))
		}
	}
	if v.object == nil || v.publication == nil {
		return
	}
	for _, sub := range m.workersOf(v.object) {
		s.suspect(sub.session.client)
		if d := sub.session.got(v.publication); d != nil {
			s.tellRequest(sub.session.client, sub.request)
			s.tellDelivery(d)
		} else if v.rule == lost && v.publication.earliest <= m.endOf(sub.session) {
			s.tellClient(sub.session.client, sub.requested, sub.session.last().Left)
		}
	}
}

func (m *model) tellMessage(s *story, p *publication) {
	message, c := p.message, p.publisher()
	what := fmt.Sprintf("%s on %s at QoS %d", message.ID, message.Topic, message.QoS)
	what += words(map[string]bool{
		"retained": message.Retain, "empty": message.Clears, "poisoned": message.Poison,
		fmt.Sprint("delayed by ", message.Delay):   message.Delay > 0,
		fmt.Sprint("valid for ", message.Lifetime): message.Lifetime > 0,
	})
	if message.IsWill {
		s.tellClient(c, message.Sent, min(successorAnswered(message.Connection), m.Settled))
		s.add(message.Sent, "%s has the will %s", c.ID, what)
		return
	}
	s.tellClient(c, message.Sent,
		max(message.LastSent, min(message.Answered, message.LastSent+while)))
	s.add(message.Sent, "%s publishes %s", c.ID, what)
	if message.Sends > 1 {
		s.add(message.LastSent, "%s sends %s again", c.ID, message.ID)
	}
	s.add(message.Answered, "%s gets the answer to %s: %v", c.ID, message.ID, message.Code)
}

// words returns those of some words that apply, in parentheses.
func words(applies map[string]bool) string {
	var all []string
	for word, yes := range applies {
		if yes {
			all = append(all, word)
		}
	}
	if len(all) == 0 {
		return ""
	}
	slices.Sort(all)
	return " (" + strings.Join(all, ", ") + ")"
}

// tellClient tells of the connections that a client has had in a period.
func (s *story) tellClient(c *history.Client, from, to time.Duration) {
	s.suspect(c)
	for _, conn := range c.Connections {
		if conn.Ended < from || conn.Sent > to {
			continue
		}
		s.add(conn.Sent, "%s connects to node%d%s", c.ID, conn.Node, words(map[string]bool{
			[...]string{3: "MQTT 3.1", 4: "MQTT 3.1.1", 5: "MQTT 5.0"}[c.Version]: true,

			"clean start": conn.CleanStart, "persistent": conn.Persistent, "slow": c.AckDelay > 0,
			"in " + c.Space.Prefix():                    c.Space != plan.Host,
			fmt.Sprintf("expiry %d s", c.Expiry):        c.Expiry > 0,
			fmt.Sprintf("will delay %d s", c.WillDelay): c.WillDelay > 0,
		}))
		s.add(conn.Answered, "%s gets CONNACK from node%d: %v%s", c.ID, conn.Node, conn.Code,
			words(map[string]bool{"session present": conn.SessionPresent}))
		for _, r := range conn.Requests {
			if from <= r.Sent && r.Sent <= to {
				s.tellRequest(c, r)
			}
		}
		reason := words(map[string]bool{conn.Reason.String(): conn.Reason.Failed()})
		switch {
		case conn.Left > to || conn.Code.Failed():
		case conn.Ending == history.Dropped:
			s.add(conn.Left, "%s %s%s", c.ID, conn.Ending, reason)
		default:
			s.add(conn.Left, "%s %s", c.ID, conn.Ending)
		}
		if conn.Ending == history.Abandoned && conn.Ended <= to {
			s.add(conn.Ended, "the old socket of %s to node%d is closed%s", c.ID, conn.Node, reason)
		}
	}
}

func (s *story) tellRequest(c *history.Client, r *history.Request) {
	answer := "no answer"
	if r.Answered != never {
		answer = fmt.Sprintf("%v after %v", r.Code, r.Answered-r.Sent)
	}
	if r.Unsubscribe {
		s.add(r.Sent, "%s unsubscribes from %s: %s", c.ID, r.Filter, answer)
		return
	}
	s.add(r.Sent, "%s subscribes to %s at QoS %d%s: %s", c.ID, r.Filter, r.QoS,
		words(map[string]bool{
			"offset " + r.Offset: r.Offset != "", "no local": r.NoLocal,
			fmt.Sprint("retain handling ", r.RetainHandling): r.RetainHandling > 0,
		}), answer)
}

func (s *story) tellDelivery(d *history.Delivery) {
	s.suspect(d.Connection.Client)
	s.add(d.At, "%s gets %s on %s at QoS %d%s", d.Connection.Client.ID, d.ID, d.Topic, d.QoS,
		words(map[string]bool{
			"retained": d.Retain, "DUP": d.Dup,
			"never acknowledged": d.Acked == never,
		}))
}

func (s *story) tellDisturbance(d *history.Disturbance) {
	what := fmt.Sprintf("%s node%d", strings.ToUpper(string(d.Do)), d.Node)
	switch d.Do {
	case plan.CutLink, plan.CutOneWay, plan.SlowLink, plan.RemoveRunning:
		what += fmt.Sprint(" and node", d.Peer)
	case plan.Create, plan.Edit, plan.Delete:
		what += " " + d.Object
	default:
	}
	if d.Amount != 0 {
		what += fmt.Sprint(" by ", time.Duration(d.Amount))
	}
	if d.For > 0 {
		what += fmt.Sprint(" for ", time.Duration(d.For))
	}
	s.add(d.From, "%s, over by %s", what, strings.TrimSpace(history.Clock(d.To)))
}
