package guard

import (
	"hash/maphash"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
)

// nameTag stands for the name of a user or a tenant in a failure.
func (g *Guard) nameTag(name string) uint32 { return uint32(maphash.String(g.seed, name)) }

func userWithoutTenant(l auth.Login) string {
	if l.Tenant == "" {
		return l.User
	}
	return strings.TrimSuffix(l.User, "@"+l.Tenant)
}

// Forgive implements auth.Guard.
func (g *Guard) Forgive(tenant string, users iter.Seq[string]) {
	changed := map[uint32]bool{}
	for name := range users {
		changed[g.nameTag(name)] = true
	}
	if len(changed) == 0 {
		return
	}
	tenantTag := g.nameTag(tenant)
	g.forgive(func(f failure) bool {
		return changed[f.user] && (tenant == "" || f.tenant == tenantTag)
	})
}

// ForgiveExternal is Forgive for all logins with auth.Login.IsExternal.
func (g *Guard) ForgiveExternal() { g.forgive(func(f failure) bool { return f.isExternal }) }

func (g *Guard) forgive(isForgiven func(failure) bool) {
	var ended []Ban
	now := time.Now()
	g.mu.Lock()
	report := g.o.Forgiven
	for kind, all := range g.subjects {
		for e := all.order.Front(); e != nil; e = e.Next() {
			s := e.Value.(*subject)
			if now.Before(s.until) && slices.ContainsFunc(s.bannedFor, isForgiven) {
				ended = append(ended, s.ban(kind))
				// The other failures count on, so that who can change one password gains no guesses
				// at others.
				s.failures, s.bannedFor = s.bannedFor, nil
				s.until = now
				s.bans--
			}
			s.failures = slices.DeleteFunc(s.failures, isForgiven)
		}
	}
	g.mu.Unlock()
	if report != nil {
		for _, b := range ended {
			report(b)
		}
	}
}
