package check

import (
	"cmp"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
	"github.com/uniomq/unio/mqtt"
)

func byTime(a, b *history.Delivery) int { return cmp.Compare(a.At, b.At) }

// checkConnections is the state machine of each client id: whether it has a session, that it has
// one connection, and that the newest one is served.
func (m *model) checkConnections() {
	for _, c := range m.Clients {
		for i, conn := range c.Connections {
			m.count("a connection")
			v := violation{site: c.Site, connection: conn}
			if conn.Accepted() && c.Version > 3 {
				m.checkSessionPresent(c.Connections[:i], v)
			}
			m.checkServed(v)
			m.checkClosed(v)
		}
	}
}

func (m *model) checkSessionPresent(earlier []*history.Connection, v violation) {
	conn := v.connection
	c := conn.Client
	// An attempt without an answer may or may not have had its effect.
	var last *history.Connection
	mayExist, mayBeGone := false, true
	for _, e := range earlier {
		if e.Accepted() {
			last, mayExist, mayBeGone = e, e.Persistent, !e.Persistent
		} else {
			mayExist, mayBeGone = mayExist || e.Persistent, mayBeGone || e.CleanStart
		}
	}
	if expiry := time.Duration(c.Expiry) * time.Second; last != nil && expiry > 0 {
		mayBeGone = mayBeGone || m.mayHaveExpired(last, conn)
		isExpired := following(last) == conn && conn.Sent-last.Ended > expiry+2*moment
		// The time in which a broker is down counts, if it has seen the connection end.
		isNoticed := m.calmFor(c, m.aliveUntil(last)-moment, last.Ended+2*moment)
		if isExpired && isNoticed && m.calmFor(c, conn.Sent, conn.Answered) &&
			!m.hasUncertainDate(conn.Answered) {
			mayExist = false
		}
	}
	v.at = conn.Answered
	switch {
	case conn.SessionPresent && (conn.CleanStart || !mayExist):
		v.rule = staleSession
		m.report(v, "%s has resumed a session that should have ended", c.ID)
	case !conn.SessionPresent && !conn.CleanStart && !mayBeGone:
		v.rule = lostSession
		m.report(v, "the session of %s is gone", c.ID)
	}
}

// checkServed looks at a connection that the client has wanted to keep.
func (m *model) checkServed(v violation) {
	conn := v.connection
	c := conn.Client
	v.at = conn.Left
	switch {
	case conn.Ending != history.Dropped && conn.Ending != history.GaveUp:
	case conn.Reason == mqtt.SessionTakenOver:
		v.rule = evicted
		m.report(v, "the newest connection of %s was closed as taken over", c.ID)
	case m.calmFor(c, conn.Sent, conn.Left):
		v.rule = notServed
		m.report(v, "%s %s without a cause (CONNACK %v, DISCONNECT %v)",
			c.ID, conn.Ending, conn.Code, conn.Reason)
	default:
		m.waive("a connection that was refused or closed in a disturbance")
	}
	for _, r := range conn.Requests {
		isPlain := !strings.HasPrefix(r.Filter, "$") || strings.HasPrefix(r.Filter, "$share/")
		if r.Answered != never && r.Code.Failed() && isPlain && m.calmFor(c, r.Sent, r.Answered) {
			v.rule, v.at = notServed, r.Answered
			m.report(v, "the subscription of %s to %s was refused with %v", c.ID, r.Filter, r.Code)
		}
	}
}

// checkClosed looks at a socket that the client has left open. The server must close it when the
// client connects again, or when its keep alive has run out.
func (m *model) checkClosed(v violation) {
	conn := v.connection
	c := conn.Client
	if conn.Ending != history.Abandoned || !conn.Accepted() {
		return
	}
	keepAlive := time.Duration(c.KeepAlive) * time.Second
	due := min(successorAnswered(conn), conn.Left+keepAlive*3/2+moment) + 2*moment
	if due < conn.Ended && m.aliveUntil(conn) == conn.Left && m.calmFor(c, conn.Left, due) {
		v.rule, v.at = notClosed, due
		m.report(v, "an old connection of %s is still open", c.ID)
	}
}

// checkPresence compares what each watcher was told with the clients that were connected then.
func (m *model) checkPresence() {
	for _, watcher := range m.sessions {
		if len(watcher.subscriptions) == 0 ||
			watcher.subscriptions[0].filter != history.PresenceFilter {
			continue
		}
		states := make(map[string]string)
		for _, d := range watcher.deliveries {
			states[d.Topic] = d.Payload
		}
		for _, c := range m.Clients {
			if c.Site != watcher.client.Site || c.Space != plan.Host || len(c.Connections) == 0 ||
				c.Crashes {
				continue
			}
			conn := c.Connections[len(c.Connections)-1]
			isOnline := conn.Accepted() && conn.Left > m.Settled
			isShown := states[strings.Replace(history.PresenceFilter, "+", c.ID, 1)] == "1"
			m.count("a client's presence")
			if isOnline != isShown && conn.Answered < m.Settled {
				m.report(violation{
					rule: wrongPresence, at: m.Settled, site: c.Site,
					connection: conn,
				},
					"presence says to %s that it is %t that %s is connected", watcher.client.ID, isShown, c.ID)
			}
		}
	}
}

// checkAlarms looks at the counters with which servers report faults of their own.
func (m *model) checkAlarms() {
	for site := range m.Sites {
		for _, name := range []string{"unio_faults_total", "unio_cluster_differences_total"} {
			if n := m.Sites[site].Counters[name]; n > 0 {
				m.report(violation{rule: alarm, at: m.Settled, site: site}, "%s is %v", name, n)
			}
		}
	}
}

// checkComplaints passes on what the operator and the clients have found themselves.
func (m *model) checkComplaints() {
	for i, c := range m.Complaints {
		v := violation{
			rule: c.Rule, at: c.At, site: m.setup.SiteOf(c.Node), object: c.Object,
			complaint: &m.Complaints[i],
		}
		if c.Client != nil && len(c.Client.Connections) > 0 {
			v.site, v.connection = c.Client.Site, c.Client.Connections[len(c.Client.Connections)-1]
		}
		m.report(v, "%s", c.Text)
	}
}
