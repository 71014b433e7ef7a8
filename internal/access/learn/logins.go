package learn

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/transport/httpapi"
)

// successorKey is what stays the same when a device gets a login: its client id, within its tenant
// and its mount point.
type successorKey struct{ tenant, tenantID, mountPoint, id string }

func (c *Client) successorKey() successorKey {
	return successorKey{c.Tenant, c.TenantID, c.MountPoint, c.ID}
}

// hasChosenID reports whether the id tells a device from others. Any number of devices share the
// prefix of a generated id, and behind a proxy also their address. All clients of an HTTP listener
// have the same id.
func (c *Client) hasChosenID() bool {
	return !c.Pooled && !c.Internal && c.ID != "" && c.ID != httpapi.ClientID
}

// successors returns for each anonymous Client the one that it has become, if the last connection
// with the id that it has chosen had a user name. An id that several users have had is not that of
// one device, so it has no successor.
func (r Record) successors() map[*Client]*Client {
	latest, users := map[successorKey]*Client{}, map[successorKey]distinct{}
	for i := range r.Clients {
		c := &r.Clients[i]
		if !c.hasChosenID() {
			continue
		}
		key := c.successorKey()
		if latest[key] == nil || c.Began > latest[key].Began {
			latest[key] = c
		}
		if !c.Anonymous {
			users[key] = users[key].plus(only(c.Name))
		}
	}
	found := map[*Client]*Client{}
	for i := range r.Clients {
		c := &r.Clients[i]
		key := c.successorKey()
		if !c.Anonymous || !c.hasChosenID() || users[key].several {
			continue
		}
		if next := latest[key]; !next.Anonymous && next.Began > c.Began {
			found[c] = next
		}
	}
	return found
}

// withSuccessors returns a record in which the requests of anonymous clients are those of their
// successors.
func (r Record) withSuccessors() Record {
	successors := r.successors()
	next := Record{Clients: slices.Clone(r.Clients), Missed: r.Missed, Gaps: r.Gaps}
	for i := range r.Clients {
		if successor := successors[&r.Clients[i]]; successor != nil {
			next.Clients[i] = *successor
			next.Clients[i].Requests = r.Clients[i].Requests
			next.Clients[i].inherited = true
		}
	}
	return next
}

// A MissingLogin is a user name that nobody has checked, or an anonymous client.
type MissingLogin struct {
	Name      string    `json:"name" doc:"the username, or the client id; an id that ends with * is generated anew for each connection"`
	Anonymous bool      `json:"anonymous" doc:"false: the client sends a username that was never checked"`
	Clients   int       `json:"clients" doc:"how many client ids use the name"`
	Address   string    `json:"address,omitempty" doc:"of the last connection"`
	Last      time.Time `json:"last"`

	who Identity
}

// MissingLogins returns who has not logged in with a checked password, the users first. It leaves
// out the anonymous clients that have a successor, and the clients of tenants.
func (r Record) MissingLogins() []MissingLogin {
	r = r.withSuccessors()
	loggedIn, clients := map[Identity]bool{}, map[Identity][]*Client{}
	for i := range r.Clients {
		if c := &r.Clients[i]; c.Tenant == "" && !c.Internal {
			loggedIn[c.Identity] = loggedIn[c.Identity] || c.LoggedIn
			clients[c.Identity] = append(clients[c.Identity], c)
		}
	}
	all := []MissingLogin{}
	for _, who := range slices.SortedFunc(maps.Keys(clients), compareIdentities) {
		// For rules, a client with a certificate but without a user name is anonymous, too.
		if !loggedIn[who] || who.Anonymous {
			all = append(all, missingLoginOf(who, clients[who]))
		}
	}
	return all
}

// WithoutLogin returns who has a name among MissingLogins. A * at the end of the name stands for
// any text.
func (r Record) WithoutLogin(name string) (found []Identity) {
	prefix, isPattern := strings.CutSuffix(name, "*")
	for _, m := range r.MissingLogins() {
		if m.Name == name || isPattern && strings.HasPrefix(m.Name, prefix) {
			found = append(found, m.who)
		}
	}
	return found
}

// Dismiss removes identities from this node's record of the whole broker. One that is still in use
// returns with its next request.
func (l *Learner) Dismiss(identities []Identity) {
	r := l.scopeOf("").recorder
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, who := range identities {
		if s := r.subjects[who]; s != nil {
			r.remove(s)
		}
	}
	l.saveSoon()
}

func missingLoginOf(who Identity, clients []*Client) MissingLogin {
	latest := slices.MaxFunc(clients,
		func(a, b *Client) int { return cmp.Compare(a.lastActive(), b.lastActive()) })
	count, _ := Record{Clients: copies(clients)}.Count()
	m := MissingLogin{
		Name: who.Name, Anonymous: who.Anonymous, Clients: count, who: who,
		Last: time.Unix(latest.lastActive(), 0).UTC(),
	}
	if who.Prefix {
		m.Name += "*"
	}
	if latest.Address.IsValid() {
		m.Address = latest.Address.String()
	}
	return m
}

func copies(clients []*Client) (all []Client) {
	for _, c := range clients {
		all = append(all, *c)
	}
	return all
}

// A fingerprint lets a password be compared with the one that a client has sent. It is keyed with a
// secret that only this process has.
type fingerprint [16]byte

func (l *Learner) fingerprintOf(password []byte) fingerprint {
	mac := hmac.New(sha256.New, l.secret)
	mac.Write(password)
	return fingerprint(mac.Sum(nil))
}

// passwordWatcher is the broker's Authenticator while the broker learns. It notes the fingerprints
// of the passwords that are accepted without a check.
type passwordWatcher struct {
	*auth.Authenticator
	learner  *Learner
	recorder *recorder
}

// Authenticate implements broker.Authenticator.
func (w passwordWatcher) Authenticate(ctx context.Context, c *broker.Client, pw []byte) error {
	err := w.Authenticator.Authenticate(ctx, c, pw)
	if err != nil || !c.HasUsername || c.LoggedIn {
		return err
	}
	sent := w.learner.fingerprintOf(pw)
	w.recorder.change(c, func(_ *subject, owner *client) bool {
		owner.password, owner.hasPassword = sent, true
		owner.noPassword = len(pw) == 0
		return true
	})
	return nil
}

// A PasswordMatch says how a password compares with what the clients of a user have last sent.
type PasswordMatch struct {
	Same      int `json:"same" doc:"how many clients sent this password when they last connected"`
	Different int `json:"different" doc:"how many sent another one, or none"`
	Unknown   int `json:"unknown" doc:"how many have not connected since learning began, or since the last restart"`
}

// ComparePassword compares a password with those that a user's clients have sent to this node.
func (l *Learner) ComparePassword(user, password string) (m PasswordMatch) {
	r := l.scopeOf("").recorder
	if r == nil {
		return m
	}
	typed := l.fingerprintOf([]byte(password))
	r.mu.RLock()
	defer r.mu.RUnlock()
	s := r.subjects[Identity{Name: user}]
	if s == nil {
		return m
	}
	for _, c := range s.clients {
		switch {
		case c.facts.LoggedIn || c.connects == 0:
		case !c.hasPassword:
			m.Unknown++
		case hmac.Equal(c.password[:], typed[:]):
			m.Same++
		default:
			m.Different++
		}
	}
	return m
}
