package accounts

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
)

// How long sessions and setup links last, and how many sessions a user may have, and all users
// together.
const (
	SessionIdle     = 30 * time.Minute
	SessionLife     = 12 * time.Hour
	SetupLife       = time.Hour
	sessionsPerUser = 20
	maxSessions     = 10_000
)

// keyPrefix begins each key, so that programs which look for secrets in files can find it.
const keyPrefix = "unio_"

// tokenHash is the hash of a random token. The tokens themselves are not kept.
type tokenHash [sha256.Size]byte

func hashOf(token string) tokenHash { return sha256.Sum256([]byte(token)) }

// Guest is somebody who has no account, but whose name and role an identity provider vouches for.
type Guest struct {
	User // the name must not be one that an account can have

	// Due is when the provider must vouch again; zero: never while the session lasts. Proof is what
	// it needs for that.
	Due   time.Time
	Proof any
}

// retry is the time between two questions to the provider about the same session.
const retry = time.Minute

// session is a browser that is logged in.
type session struct {
	user        string
	tenant      string
	guest       *Guest // nil for a user with an account
	began, seen time.Time
}

func (s *session) over(at time.Time) bool {
	return at.Sub(s.seen) > SessionIdle || at.Sub(s.began) > SessionLife
}

// Begin begins a session for a user. It returns the token for the cookie. If the user has too many
// sessions, the one that was not used for the longest time ends. u is the user as before the
// password was checked. If the password or the role has changed since, ok is false.
func (a *Accounts) Begin(u User) (token string, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now, known := a.user(u.Name); !known || !now.same(u) {
		return "", false
	}
	return a.begin(session{user: u.Name, tenant: u.Tenant}), true
}

// BeginGuest begins a session for a guest. It returns the token for the cookie.
func (a *Accounts) BeginGuest(g Guest) (token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.begin(session{user: g.Name, guest: &g})
}

// GuestDue returns the guest of a session, if the provider must vouch again. The caller asks it,
// and calls Renew or End. If neither happens, somebody else gets the guest a minute later.
func (a *Accounts) GuestDue(token string) (g Guest, due bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	s, now := a.sessions[hashOf(token)], time.Now()
	if s == nil || s.guest == nil || s.guest.Due.IsZero() || now.Before(s.guest.Due) {
		return Guest{}, false
	}
	g = *s.guest
	s.guest.Due = now.Add(retry)
	return g, true
}

// Renew lets the session of a guest go on. If the role has changed, the session ends, as that of a
// user with an account does.
func (a *Accounts) Renew(token string, g Guest) {
	a.mu.Lock()
	defer a.mu.Unlock()
	h := hashOf(token)
	switch s := a.sessions[h]; {
	case s == nil:
	case s.guest.Role != g.Role:
		delete(a.sessions, h)
	default:
		if soonest := time.Now().Add(retry); !g.Due.IsZero() && g.Due.Before(soonest) {
			g.Due = soonest
		}
		s.guest = &g
	}
}

// begin begins a session. The caller holds a.mu.
func (a *Accounts) begin(s session) (token string) {
	s.began = time.Now()
	s.seen = s.began
	var own []tokenHash
	byTenant := map[string][]tokenHash{}
	for h, old := range a.sessions {
		if old.over(s.began) {
			delete(a.sessions, h)
			continue
		}
		byTenant[old.tenant] = append(byTenant[old.tenant], h)
		if old.user == s.user {
			own = append(own, h)
		}
	}
	if len(own) >= sessionsPerUser {
		a.endOldest(own)
	} else if len(a.sessions) >= maxSessions { // the tenant with the most loses one
		a.endOldest(slices.MaxFunc(slices.Collect(maps.Values(byTenant)),
			func(x, y []tokenHash) int { return len(x) - len(y) }))
	}
	token = rand.Text()
	a.sessions[hashOf(token)] = &s
	return token
}

// endOldest ends the session that was not used for the longest time.
func (a *Accounts) endOldest(some []tokenHash) {
	delete(a.sessions, slices.MinFunc(some, func(x, y tokenHash) int {
		return a.sessions[x].seen.Compare(a.sessions[y].seen)
	}))
}

// Session returns the user of a session, and keeps the session for another SessionIdle.
func (a *Accounts) Session(token string) (User, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	h, now := hashOf(token), time.Now()
	s := a.sessions[h]
	if s == nil {
		return User{}, false
	}
	u, known := a.user(s.user)
	if s.guest != nil {
		u, known = s.guest.User, true
	}
	if !known || s.over(now) {
		delete(a.sessions, h)
		return User{}, false
	}
	s.seen = now
	return u, true
}

// Alive reports whether a session goes on. It does not keep the session alive. A user whose role
// changes has no sessions any more.
func (a *Accounts) Alive(token string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	s := a.sessions[hashOf(token)]
	return s != nil && !s.over(time.Now())
}

// EndGuests ends the sessions of all who have no account.
func (a *Accounts) EndGuests() {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.sessions, func(_ tokenHash, s *session) bool { return s.guest != nil })
}

// End ends a session.
func (a *Accounts) End(token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.sessions, hashOf(token))
}

func (a *Accounts) endAll(name string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.endSessions(name)
}

// endSessions ends the sessions of a user, and her setup link. The caller holds a.mu.
func (a *Accounts) endSessions(name string) {
	if a.setup.maker == name {
		a.setup = setupLink{}
	}
	maps.DeleteFunc(a.sessions, func(_ tokenHash, s *session) bool { return s.user == name })
}

// AddKey makes a key. The secret is returned only now.
func (a *Accounts) AddKey(k Key) (secret string, made Key, err error) {
	if strings.ContainsFunc(k.Name, unicode.IsControl) {
		return "", k, fmt.Errorf("%w: it must not contain control characters", ErrName)
	}
	secret = keyPrefix + rand.Text() + rand.Text()
	h := hashOf(secret)
	k.ID, k.Created, k.Hash = strings.ToLower(rand.Text()[:8]), now(), h[:]
	a.changing.Lock()
	defer a.changing.Unlock()
	err = a.change(func(c *content) error {
		if full(c.Keys, k.Tenant, MaxKeys) {
			return ErrTooMany
		}
		c.Keys = append(c.Keys, k)
		return nil
	})
	return secret, k, err
}

// Keys returns all keys. The newest is the last one.
func (a *Accounts) Keys() []Key {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.data.Keys)
}

// DeleteKey deletes a key.
func (a *Accounts) DeleteKey(id string) error { return a.DeleteKeyIn("", id) }

// DeleteKeyIn is to DeleteKey what ChangeIn is to Change.
func (a *Accounts) DeleteKeyIn(tenant, id string) error {
	a.changing.Lock()
	defer a.changing.Unlock()
	return a.change(func(c *content) error {
		before := len(c.Keys)
		c.Keys = slices.DeleteFunc(c.Keys,
			func(k Key) bool { return k.ID == id && Sees(tenant, k.Tenant) })
		if len(c.Keys) == before {
			return ErrUnknown
		}
		return nil
	})
}

// Key returns the key with a secret, unless it has expired.
func (a *Accounts) Key(secret string) (Key, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	h := hashOf(secret)
	for _, k := range a.data.Keys {
		if bytes.Equal(k.Hash, h[:]) { // hashes, so the time tells nothing about a secret
			u, known := a.user(k.Owner)
			if known { // a key never does more than its owner may
				k.Scopes = slices.DeleteFunc(slices.Clone(k.Scopes),
					func(s Scope) bool { return !slices.Contains(u.Role.Scopes(), s) })
			}
			return k, (known || isForeign(k.Owner)) && Sees(u.Tenant, k.Tenant) &&
				(k.Expires.IsZero() || time.Now().Before(k.Expires))
		}
	}
	return Key{}, false
}

// setupLink lets somebody make the first user.
type setupLink struct {
	hash   tokenHash
	ends   time.Time
	maker  string
	stands func() bool // may be nil
}

// Setup returns a token for a setup link. It replaces the one before. The link is valid only while
// stands is true, unless it is nil: it must not outlive the rights of who has made it. It
// ends for good when the account of its maker changes.
func (a *Accounts) Setup(maker string, stands func() bool) (token string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	token = rand.Text()
	a.setup = setupLink{hashOf(token), time.Now().Add(SetupLife), maker, stands}
	return token
}

// MaySetUp reports whether a token is that of the setup link. Nobody finds it by trying: it has 130
// random bits.
func (a *Accounts) MaySetUp(token string) bool {
	a.mu.Lock()
	l := a.setup
	a.mu.Unlock()
	return time.Now().Before(l.ends) && hashOf(token) == l.hash && (l.stands == nil || l.stands())
}
