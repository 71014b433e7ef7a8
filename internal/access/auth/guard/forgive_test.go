package guard

import (
	"iter"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
)

const gateway = "192.0.2.1"

// failEach makes one login of each user fail at the gateway.
func failEach(g *Guard, users ...string) {
	for _, user := range users {
		l := login(gateway, user, uint64(g.nameTag(user)))
		_, l.Tenant, _ = strings.Cut(user, "@")
		l.Cause, l.IsExternal = "unknown user", user == "external"
		g.Failed(l)
	}
}

func only(user string) iter.Seq[string] { return slices.Values([]string{user}) }

func TestAChangedUserLiftsOnlyTheBansThatItHasLedTo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o, ended := options(), 0
		o.Forgiven = func(Ban) { ended++ }
		g, other := New(o), login(gateway, "other", 0)
		failEach(g, "a", "b", "c")
		if cause := g.Cause(other); !strings.HasPrefix(cause,
			"3 failed logins from this address, the last for unknown user") {
			t.Errorf("the cause is %q", cause)
		}
		g.Forgive("", only("other"))
		g.ForgiveExternal()
		if !g.Banned(other) {
			t.Fatal("a change that has nothing to do with the ban has lifted it")
		}
		g.Forgive("", only("b"))
		if g.Banned(other) || ended != 1 {
			t.Fatalf("%d bans have ended, and these remain: %+v", ended, g.Bans())
		}
		failEach(g, "external")
		if bans := g.Bans(); len(bans) != 1 || time.Until(bans[0].Until) != o.Time {
			t.Fatalf("with the failures of a and c, a first ban must begin: %+v", bans)
		}
		g.ForgiveExternal()
		if g.Banned(other) {
			t.Error("a reload has not lifted the ban")
		}
	})
}

func TestATenantLiftsOnlyTheBansOfItsOwnUsers(t *testing.T) {
	t.Parallel()
	g := New(options())
	failEach(g, "a@acme", "b@acme", "c@acme")
	ofAcme := auth.Login{Address: login(gateway, "", 0).Address, User: "d@acme", Tenant: "acme"}
	g.Forgive("other", only("a"))
	if !g.Banned(ofAcme) {
		t.Fatal("another tenant has lifted the ban")
	}
	g.Forgive("acme", only("a"))
	if g.Banned(ofAcme) {
		t.Error("the ban stays")
	}
}
