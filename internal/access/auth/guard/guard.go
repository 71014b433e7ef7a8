package guard

import (
	"cmp"
	"container/list"
	"fmt"
	"hash/maphash"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/backoff"
	"github.com/uniomq/unio/internal/lib/clip"
)

// Options say when the Guard delays answers and bans. Set can replace them at any time.
type Options struct {
	// Attempts is the number of different wrong credentials that leads to a ban; 0 disables bans.
	Attempts int
	Window   time.Duration // period in which failures are counted
	// Time is the duration of the first ban. Each further ban within a day lasts twice as long.
	Time   time.Duration
	Delay  time.Duration // the longest delay of an answer; 0 disables delays
	Exempt []netip.Prefix
	// Banned is called for each new ban. It may be nil. It must not call the Guard.
	Banned func(Ban)
	// Forgiven is called for each ban that a change of the users has ended. It may be nil.
	Forgiven func(Ban)
}

// The limits of the stored data and of bans.
const (
	maxSubjects = 20_000          // number of subjects of each kind
	maxOfTenant = maxSubjects / 4 // number of those that one tenant has
	maxTime     = 24 * time.Hour  // longest duration of a ban, and how long earlier bans count
	firstDelay  = 50 * time.Millisecond
	maxCause    = 200 // bytes of Ban.Cause
	freeDelays  = 2   // number of failures whose answers are not delayed
	// If so many users have logged in from an address, it is shared and is not banned as a whole.
	sharedUsers = 5
)

// Kind says what a ban applies to.
type Kind string

// The kinds.
const (
	Address Kind = "address"
	User    Kind = "user"
	Pair    Kind = "pair" // a user at an address from which the user has logged in before
)

// Ban describes one ban.
type Ban struct {
	Kind    Kind
	Address netip.Prefix // for Address and Pair: a single IPv4 address, or a /64
	User    string       // for User and Pair; for User in the first spelling that was seen
	// Proved means that the ban applies only to clients that prove the name by a certificate or a
	// pre-shared key.
	Proved   bool
	Since    time.Time
	Until    time.Time
	Attempts int    // number of failures that led to the ban
	Cause    string // why the last of them failed
}

// Guard counts failed logins. It implements auth.Guard.
type Guard struct {
	seed maphash.Seed

	mu       sync.Mutex // guards the fields below
	o        Options
	subjects map[Kind]*subjects
}

var _ auth.Guard = (*Guard)(nil)

// New returns a Guard without any failures or bans.
func New(o Options) *Guard {
	g := &Guard{seed: maphash.MakeSeed(), o: o, subjects: map[Kind]*subjects{}}
	for _, k := range []Kind{Address, User, Pair} {
		g.subjects[k] = &subjects{all: map[key]*list.Element{}, ofTenant: map[string]*list.List{}}
	}
	return g
}

// Set replaces the options. Existing bans stay in force.
func (g *Guard) Set(o Options) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.o = o
}

// key identifies a subject.
type key struct {
	address netip.Prefix
	user    string // folded, if the key is for a User
	// proved separates the clients that prove the name. The failures of other clients say nothing
	// about them.
	proved bool
	// allOfTenant marks the Pair for all users of a tenant at an address.
	allOfTenant bool
}

// keysOf returns the keys of a login's address, user and pair.
func keysOf(l auth.Login) (address, user, pair key) {
	at, name := auth.Network(l.Address), nameOf(l.User)
	return key{address: at}, key{user: nameOf(fold(l.User)), proved: l.Proved},
		key{address: at, user: name, proved: l.Proved}
}

// tenantKeyOf returns the key for a login's tenant at its address. Bans show it as *@TENANT.
func tenantKeyOf(l auth.Login) key {
	return key{address: auth.Network(l.Address), user: nameOf("*@" + l.Tenant), allOfTenant: true}
}

// subject is an address, a user or a pair, with its failures and bans.
type subject struct {
	key
	name     string    // for a User: the first spelling that was seen
	failures []failure // the oldest first, at most Attempts
	delays   int       // number of consecutive failures, also with equal credentials
	last     time.Time // time of the last failure
	since    time.Time // start of the ban
	until    time.Time // end of the ban
	bans     int       // number of consecutive bans
	known    bool      // for a Pair: the user has logged in from the address
	// bannedFor has the failures that led to the last ban, and cause says why the last one failed.
	bannedFor []failure
	cause     string
	// users is the number of users that have logged in from an Address, or of a tenant's there.
	users int

	tenant   string        // for whose share it counts; empty for none
	inTenant *list.Element // its place in subjects.ofTenant
}

type failure struct {
	tag uint64
	at  time.Time
	// user and tenant are results of Guard.nameTag. user is of the name without its tenant.
	user, tenant uint32
	isExternal   bool // This is auth.Login.IsExternal.
}

// subjects are the subjects of one kind, at most maxSubjects.
type subjects struct {
	all   map[key]*list.Element
	order list.List // of *subject, the most recently seen one in front
	// ofTenant has the same order for each tenant with subjects.
	ofTenant map[string]*list.List
}

// find returns a subject, or nil.
func (s *subjects) find(k key) *subject {
	if e := s.all[k]; e != nil {
		return e.Value.(*subject)
	}
	return nil
}

// see returns a subject, and creates it for a tenant if necessary. If there are too many subjects,
// see forgets the least recently seen one: of that tenant, if it has its whole share.
func (s *subjects) see(k key, tenant string) *subject {
	if e := s.all[k]; e != nil {
		s.order.MoveToFront(e)
		v := e.Value.(*subject)
		if v.tenant != "" {
			s.ofTenant[v.tenant].MoveToFront(v.inTenant)
		}
		return v
	}
	v := &subject{key: k, tenant: strings.Clone(nameOf(tenant))}
	if own := s.ofTenant[v.tenant]; own != nil && own.Len() >= maxOfTenant {
		s.forget(own.Back().Value.(*subject))
	} else if len(s.all) >= maxSubjects {
		s.forget(s.order.Back().Value.(*subject))
	}
	s.all[k] = s.order.PushFront(v)
	if v.tenant != "" {
		if s.ofTenant[v.tenant] == nil {
			s.ofTenant[v.tenant] = list.New()
		}
		v.inTenant = s.ofTenant[v.tenant].PushFront(v)
	}
	return v
}

func (s *subjects) forget(v *subject) {
	s.order.Remove(s.all[v.key])
	delete(s.all, v.key)
	if own := s.ofTenant[v.tenant]; own != nil {
		own.Remove(v.inTenant)
		if own.Len() == 0 {
			delete(s.ofTenant, v.tenant)
		}
	}
}

// exempt reports whether a login is exempt from counting. A forwarded address is no reason for
// that, because the client has not proved it.
func (g *Guard) exempt(l auth.Login) bool {
	return !l.Forwarded &&
		slices.ContainsFunc(g.o.Exempt, func(p netip.Prefix) bool { return p.Contains(l.Address) })
}

// Banned reports whether the login must be refused without checking it.
func (g *Guard) Banned(l auth.Login) bool {
	_, isBanned := g.banOf(l)
	return isBanned
}

// Cause implements auth.Guard.
func (g *Guard) Cause(l auth.Login) string {
	b, isBanned := g.banOf(l)
	if !isBanned {
		return "a ban for failed logins has just ended"
	}
	whose := "with this user name"
	if b.Kind != User {
		whose = "from this address"
	}
	return fmt.Sprintf("%d failed logins %s, the last for %s; the ban ends at %s",
		b.Attempts, whose, b.Cause, b.Until.UTC().Format(time.RFC3339))
}

// banOf returns the ban that applies to a login.
func (g *Guard) banOf(l auth.Login) (_ Ban, isBanned bool) {
	address, user, pair := keysOf(l)
	tenant := tenantKeyOf(l)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.o.Attempts <= 0 || g.exempt(l) {
		return Ban{}, false
	}
	now := time.Now()
	if p := g.subjects[Pair].find(pair); p != nil && p.known {
		return p.ban(Pair), now.Before(p.until)
	}
	kind, a := Address, g.subjects[Address].find(address)
	if t := g.subjects[Pair].find(tenant); t != nil && (t.users > 0 || now.Before(t.until)) {
		kind, a = Pair, t // the failures of others at the address say nothing about this tenant
	}
	if l.Address.IsValid() && a != nil && now.Before(a.until) {
		return a.ban(kind), true
	}
	if u := g.subjects[User].find(user); l.User != "" && u != nil && now.Before(u.until) {
		return u.ban(User), true
	}
	return Ban{}, false
}

// Succeeded records that a user has logged in from an address.
func (g *Guard) Succeeded(l auth.Login) {
	address, _, pair := keysOf(l)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.o.Attempts <= 0 || g.exempt(l) || l.User == "" {
		return
	}
	p := g.subjects[Pair].see(pair, l.Tenant)
	if !p.known && l.Address.IsValid() {
		g.subjects[Address].see(address, l.Tenant).addUser()
		if l.Tenant != "" {
			g.subjects[Pair].see(tenantKeyOf(l), l.Tenant).addUser()
		}
	}
	p.known, p.failures, p.bans = true, nil, 0
}

// addUser counts a user that has logged in from an address. A shared address is not banned.
func (s *subject) addUser() {
	s.users++
	if s.users >= sharedUsers {
		s.until = time.Time{}
	}
}

// Failed records a failed login. It returns how long to delay the answer.
func (g *Guard) Failed(l auth.Login) time.Duration {
	now := time.Now()
	address, user, pair := keysOf(l)
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.exempt(l) {
		return 0
	}
	var delay time.Duration
	if l.Address.IsValid() {
		delay = g.delay(g.subjects[Address].see(address, l.Tenant), now)
	}
	if g.o.Attempts <= 0 {
		return delay
	}
	if p := g.subjects[Pair].find(pair); p != nil && p.known {
		g.count(Pair, p, l, now)
		return delay
	}
	if a := g.subjects[Address].find(address); l.Address.IsValid() && a.users < sharedUsers {
		g.countAtAddress(a, l, now)
	}
	if l.User != "" {
		u := g.subjects[User].see(user, l.Tenant)
		u.name = cmp.Or(u.name, nameOf(l.User))
		g.count(User, u, l, now)
	}
	return delay
}

// countAtAddress records a failure at an address. A failure with a tenant counts for that tenant at
// the address. For the whole address each tenant counts once, which stops the guessing of tenants.
func (g *Guard) countAtAddress(a *subject, l auth.Login, now time.Time) {
	if l.Tenant == "" {
		g.count(Address, a, l, now)
		return
	}
	g.count(Pair, g.subjects[Pair].see(tenantKeyOf(l), l.Tenant), l, now)
	l.Credential = maphash.String(g.seed, l.Tenant)
	g.count(Address, a, l, now)
}

// delay returns how long to delay the answer to a failure.
func (g *Guard) delay(s *subject, now time.Time) time.Duration {
	if now.Sub(s.last) > g.o.Window {
		s.delays = 0
	}
	s.last = now
	s.delays++
	n := s.delays - freeDelays - 1
	if n < 0 || g.o.Delay <= 0 {
		return 0
	}
	return backoff.Delay(firstDelay, g.o.Delay, n)
}

// count records a failure. If the subject has too many failures, count bans it.
func (g *Guard) count(k Kind, s *subject, l auth.Login, now time.Time) {
	if now.Before(s.until) {
		return // a login that began before the ban
	}
	s.failures = slices.DeleteFunc(s.failures, func(f failure) bool {
		return now.Sub(f.at) > g.o.Window || f.tag == l.Credential
	})
	s.failures = append(s.failures, failure{
		tag: l.Credential, at: now, isExternal: l.IsExternal,
		user: g.nameTag(userWithoutTenant(l)), tenant: g.nameTag(l.Tenant),
	})
	if len(s.failures) < g.o.Attempts {
		return
	}
	if now.Sub(s.until) > maxTime {
		s.bans = 0
	}
	length := backoff.Delay(g.o.Time, maxTime, s.bans)
	s.bannedFor, s.failures = s.failures, nil
	s.cause = clip.End(l.Cause, maxCause)
	s.bans++
	s.since, s.until = now, now.Add(length)
	if g.o.Banned != nil {
		g.o.Banned(s.ban(k))
	}
}

func (s *subject) ban(k Kind) Ban {
	return Ban{
		Kind: k, Address: s.address, User: cmp.Or(s.name, s.user), Proved: s.proved, Since: s.since,
		Until: s.until, Attempts: len(s.bannedFor), Cause: s.cause,
	}
}

// Bans returns the bans in force. Those that end first come first.
func (g *Guard) Bans() []Ban {
	g.mu.Lock()
	defer g.mu.Unlock()
	var bans []Ban
	now := time.Now()
	for k, all := range g.subjects {
		for e := all.order.Front(); e != nil; e = e.Next() {
			if s := e.Value.(*subject); now.Before(s.until) {
				bans = append(bans, s.ban(k))
			}
		}
	}
	slices.SortFunc(bans, func(a, b Ban) int {
		if c := a.Until.Compare(b.Until); c != 0 {
			return c
		}
		return strings.Compare(string(a.Kind)+a.Address.String()+a.User,
			string(b.Kind)+b.Address.String()+b.User)
	})
	return bans
}

// Lift ends a ban that Bans has returned, and forgets the failures. It reports whether the ban was
// still in force.
func (g *Guard) Lift(b Ban) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	all := g.subjects[b.Kind]
	if all == nil {
		return false
	}
	for e := all.order.Front(); e != nil; e = e.Next() {
		s := e.Value.(*subject)
		is := s.ban(b.Kind)
		if is.Address == b.Address && is.User == b.User && is.Proved == b.Proved &&
			time.Now().Before(s.until) {
			s.until, s.bans, s.failures, s.delays = time.Time{}, 0, nil, 0
			return true
		}
	}
	return false
}
