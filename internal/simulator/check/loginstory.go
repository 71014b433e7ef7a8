package check

import (
	"fmt"
	"strings"

	"github.com/uniomq/unio/internal/simulator/history"
	"github.com/uniomq/unio/internal/simulator/plan"
)

// tellLogins tells of the changes, and of the visits and the message that a violation is about.
func (m *model) tellLogins(s *story, v *violation) {
	c := v.login
	if c == nil {
		return
	}
	for _, change := range m.Logins.Changes {
		if change.Requested <= v.at {
			s.tellChange(change)
		}
	}
	s.tellVisit(c.visit)
	s.tellVisit(c.rival)
	if message := c.message; message != nil {
		s.tellVisit(message.publisher)
		s.add(message.Sent, "%s publishes %s on %s%s", message.publisher.User, message.ID,
			message.Topic, words(map[string]bool{"large": message.IsLarge}))
		s.add(message.Answered, "%s gets the answer to %s: %v", message.publisher.User, message.ID,
			message.Code)
	}
}

func (s *story) tellChange(c *history.Change) {
	verb, what := "sets", fmt.Sprint(c.Kind, " ", c.User, " ", c.Right, " ", c.Topic)
	if c.Value == 0 {
		verb = "removes"
	} else if c.Kind == plan.Password {
		what = fmt.Sprintf("password %d of %s", c.Value, c.User)
	}
	s.add(c.Requested, "the operator %s the %s %s, done by %s", verb,
		strings.Join(strings.Fields(what), " "), c.How, strings.TrimSpace(history.Clock(c.Done)))
}

// tellVisit does nothing for nil.
func (s *story) tellVisit(v *history.Visit) {
	if v == nil {
		return
	}
	s.add(v.Sent, "%s connects to node%d as %s with password %d%s", v.User, v.Node, v.ID,
		v.Password, words(map[string]bool{"persistent": v.Persistent, "added device": v.Device}))
	s.add(v.Answered, "%s gets CONNACK from node%d: %v%s", v.User, v.Node, v.Code,
		words(map[string]bool{"session present": v.SessionPresent}))
	for _, u := range v.Uses {
		if u.Right == plan.MayRead {
			s.add(u.Answered, "%s gets the SUBACK for %s: %v", v.User, u.Topic, u.Code)
		}
	}
	s.add(v.Ended, "%s %s%s", v.User, v.Ending,
		words(map[string]bool{v.Reason.String(): v.Reason.Failed()}))
}
