package guard

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/access/auth"
)

// behindProxy returns a login of a tenant's user. All have the same address.
func behindProxy(tenant, user string, credential int) auth.Login {
	l := login("192.0.2.1", user+"@"+tenant, uint64(credential))
	l.Tenant = tenant
	return l
}

func TestGuessesForATenantBanOnlyThatTenantAtTheAddress(t *testing.T) {
	t.Parallel()
	g := New(options())
	for i := range 10 {
		g.Failed(behindProxy("greedy", fmt.Sprint(i), i))
	}
	if !g.Banned(behindProxy("greedy", "new", 0)) || g.Banned(behindProxy("quiet", "new", 0)) {
		t.Errorf("bans: %+v", g.Bans())
	}
	bans := g.Bans()
	if len(bans) != 1 || bans[0].User != "*@greedy" || !g.Lift(bans[0]) ||
		g.Banned(behindProxy("greedy", "new", 0)) {
		t.Errorf("the ban cannot be lifted: %+v", bans)
	}
}

func TestGuessingTenantsBansTheAddressExceptForItsOwnTenants(t *testing.T) {
	t.Parallel()
	g := New(options())
	g.Succeeded(behindProxy("quiet", "ann", 0))
	for i := range 3 {
		g.Failed(behindProxy(fmt.Sprint(i), "joe", i))
	}
	if !g.Banned(behindProxy("other", "joe", 0)) || g.Banned(behindProxy("quiet", "new", 0)) {
		t.Errorf("bans: %+v", g.Bans())
	}
}

func TestATenantDisplacesOnlyItsOwnSubjects(t *testing.T) {
	t.Parallel()
	g := New(options())
	for i := range 3 {
		g.Failed(behindProxy("quiet", "ann", i))
	}
	g.Failed(behindProxy("greedy", strings.Repeat("x", 65_000), 0))
	for i := range maxSubjects {
		g.Failed(behindProxy("greedy", fmt.Sprint(i), i))
	}
	ann := behindProxy("quiet", "ann", 0)
	ann.Address = ann.Address.Next()
	if n := len(g.subjects[User].all); !g.Banned(ann) || n != maxOfTenant+1 {
		t.Errorf("the ban is forgotten, or there are too many subjects: %d", n)
	}
}
