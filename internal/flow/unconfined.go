package flow

import (
	"cmp"
	"crypto/rand"

	"github.com/uniomq/unio/broker"
)

// IsUnconfined reports whether a flow with a qualified name and a user may read more than what an
// operator has granted to that user. That is so without a user, and if the rules let it read a
// topic that nobody has thought of. The rules of a tenant are not asked.
func (s *editor) IsUnconfined(name, user string) bool {
	if tenant, _ := split(name); user == "" || tenant != "" {
		return true
	}
	client, mount := s.o.Client(mailboxIDs+name, user)
	anyTopic := broker.Access{Client: client, Topic: []byte(mount + rand.Text())}
	for _, anyTopic.Action = range []broker.Action{broker.ActionSubscribe, broker.ActionReceive} {
		if !cmp.Or(s.o.Checker, s.o.Authorizer).Authorize(anyTopic) {
			return false
		}
	}
	return true
}

// UnconfinedFlow returns the name of such a flow that sends to a connector, or "". The name is
// without its tenant.
func (s *editor) UnconfinedFlow(connector string) string {
	m := s.current.Load().managed
	for _, name := range m.users(connector) {
		if s.IsUnconfined(name, m.Flows[name].User) {
			return shortName(name)
		}
	}
	return ""
}
