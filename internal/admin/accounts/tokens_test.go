package accounts

import (
	"fmt"
	"testing"
	"time"
)

func TestTheTenantWithTheMostSessionsLosesOne(t *testing.T) {
	t.Parallel()
	a := New(nil, nil)
	own := a.begin(session{user: "root"})
	now := time.Now()
	for i := range maxSessions - 1 {
		a.sessions[hashOf(fmt.Sprint(i))] = &session{
			user: fmt.Sprint(i), tenant: fmt.Sprint(i % 30), began: now, seen: now,
		}
	}
	a.begin(session{user: "new", tenant: "1"})
	if !a.Alive(own) || len(a.sessions) != maxSessions {
		t.Errorf("%d sessions, and the oldest is alive: %v", len(a.sessions), a.Alive(own))
	}
}
