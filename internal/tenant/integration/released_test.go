package integration_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/tenant"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/mqtt"
)

// leaveSession creates a persistent session of the tenant a, and waits until its client has left.
func (s *site) leaveSession(id string) {
	s.Helper()
	s.check(s.connect("a", id).TrySend(&mqtt.Disconnect{}))
	testenv.Until(s.TB, "the client has left", func() bool {
		for session := range s.Broker().Sessions() {
			if c := session.Client(); c != nil && c.ID == id {
				return false
			}
		}
		return true
	})
}

// This test measures the heap, so it does not run in parallel.
func TestOfflineSessionsKeepNoCopiesOfTheRules(t *testing.T) {
	// These rules take over a megabyte once they are parsed.
	rules := strings.Repeat("deny read,write topic="+strings.Repeat("%c", 3000)+"\n", 9)
	for name, c := range map[string]struct{ rulesChange, anotherStays bool }{
		"the rules change while a client stays":  {true, true},
		"the rules change while nobody is there": {true, false},
		"the rules stay while nobody is there":   {false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := start(t)
			if c.anotherStays {
				s.connect("a", "stays")
			}
			putRules := func(version int) {
				text := fmt.Sprintf("# version %d\ndefault allow\n%s", version, rules)
				s.do("PUT", "/tenants/a/rules", object{"rules": text}, nil)
			}
			putRules(0)
			s.leaveSession("first")
			before := heap()
			const sessions = 20
			for n := range sessions {
				if c.rulesChange {
					putRules(n + 1)
				}
				s.leaveSession(fmt.Sprint("device", n))
			}
			if each := (heap() - before) / sessions; each > 0.5 {
				t.Errorf("each session keeps %.1f MB", each)
			}
		})
	}
}

func TestATenantWithOnlyOfflineSessionsFollowsItsRecord(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.leaveSession("x")
	s.do("PUT", "/tenants/a/rules", object{"rules": "deny connect client=x"}, nil)
	s.at(0, login("x", "ann@a", "a"), mqtt.NotAuthorized)
	s.do("PUT", "/tenants/a/rules", object{"rules": ""}, nil)
	s.leaveSession("x")
}

func TestUsageCountsOnceWhenTheClientsOfATenantComeAndGo(t *testing.T) {
	t.Parallel()
	s := start(t)
	const visits = 10
	for range visits {
		s.connect("a", "x").Publish("t", "1", 1)
		s.leaveSession("x")
	}
	var report tenant.UsageReport
	s.do("GET", "/usage?tenant=a", nil, &report)
	var messages int64
	for _, row := range report.Items {
		messages += row.MessagesIn
	}
	s.equal("messages", messages, int64(visits))
}

func TestANewTenantIsNotTakenForADeletedOneThatIsStillInMemory(t *testing.T) {
	t.Parallel()
	s := start(t)
	connectedTenant := func() (found *broker.Tenant) {
		s.connect("a", "x").Publish("t", "1", 1)
		for session := range s.Broker().Sessions() {
			if c := session.Client(); c != nil && c.ID == "x" {
				found = c.Tenant
			}
		}
		s.leaveSession("x")
		return found
	}
	deleted := connectedTenant()
	s.do("DELETE", "/tenants/a", nil, nil)
	testenv.Eventually(t, func() error {
		return s.try("POST", "/tenants", object{"name": "a"}, nil)
	})
	s.do("PUT", "/tenants/a/users/ann", object{"password": "a"}, nil)
	if next := connectedTenant(); next.ID == deleted.ID {
		t.Errorf("both tenants have the ID %s", next.ID)
	}
}
