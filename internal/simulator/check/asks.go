package check

import (
	"slices"

	"github.com/uniomq/unio/internal/simulator/history"
)

// checkAsks holds the result of each direct message against what its client has got. No other
// client may get it.
func (m *model) checkAsks() {
	for _, c := range m.Clients {
		arrived := make(map[string]*history.Delivery)
		for _, conn := range c.Connections {
			for _, d := range conn.Directs {
				isOwn := func(a *history.Ask) bool { return a.Payload == d.Payload }
				if !slices.ContainsFunc(c.Asks, isOwn) {
					v := violation{rule: wrongReceipt, at: d.At, site: c.Site, connection: conn}
					m.report(v, "%s has got the direct message %q of another client", c.ID,
						d.Payload)
				}
				if arrived[d.Payload] == nil {
					arrived[d.Payload] = d
				}
			}
		}
		for _, ask := range c.Asks {
			m.count("a direct message")
			if wrong := m.judgeAsk(c, ask, arrived[ask.Payload]); wrong != "" {
				v := violation{rule: wrongReceipt, at: ask.Returned, site: c.Site}
				m.report(v, "the direct message %q has the result %q, but %s", ask.Payload,
					ask.Result, wrong)
			}
		}
	}
}

// judgeAsk returns what contradicts the result of a direct message, or "". first is its first
// delivery, or nil.
func (m *model) judgeAsk(c *history.Client, ask *history.Ask, first *history.Delivery) string {
	isThere := slices.ContainsFunc(c.Connections, func(conn *history.Connection) bool {
		return conn.Accepted() && conn.Answered+moment <= ask.Sent &&
			ask.Returned+moment < min(m.aliveUntil(conn), conn.Ended)
	})
	switch ask.Result {
	case "acknowledged":
		if first == nil || first.At > ask.Returned {
			return "the client had not got it"
		}
	case "not_connected", "denied", history.Refused:
		if first != nil {
			return "the client has got it"
		}
		if isThere && m.calmFor(c, ask.Sent, ask.Returned) {
			return "the client was connected, and nothing was wrong"
		}
	}
	return ""
}
