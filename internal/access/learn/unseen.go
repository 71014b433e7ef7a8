package learn

import (
	"fmt"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// A Sighting is a client that has connected during learning or a trial, or one that is away.
type Sighting struct {
	Tenant string `json:"tenant,omitempty"`
	User   string `json:"user,omitempty"`
	// ID is the client id. A trial keeps it only for a session that may be stored.
	ID string `json:"id,omitempty"`
	// Pooled says that it stands for all ids of the user that begin with ID.
	Pooled    bool `json:"pooled,omitempty"`
	Unchecked bool `json:"unchecked,omitempty"` // Nobody has checked its user name.
}

// Sightings are all the clients that were seen, in any order.
type Sightings []Sighting

func sightingOf(c *broker.Client) Sighting {
	s := Sighting{Tenant: c.TenantName(), User: shorten(c.Username)}
	if !c.CleanStart || c.HasExpiry {
		s.ID = shorten(c.ID)
	}
	s.Unchecked = s.User != "" && s.Tenant == "" && !c.LoggedIn && c.RemoteAddr != nil && !isLink(c)
	return s
}

// Sightings returns the clients of the record, except those that were away all the time.
func (r Record) Sightings() (all Sightings) {
	publishes := func(q Request) bool { return q.Action != broker.ActionSubscribe }
	for i := range r.Clients {
		c := &r.Clients[i]
		if c.Connects == 0 && !c.Address.IsValid() && !c.Internal &&
			!slices.ContainsFunc(c.Requests, publishes) {
			continue
		}
		s := Sighting{Tenant: c.Tenant, ID: shorten(c.ID), Pooled: c.Pooled}
		if c.Pooled {
			s.ID = c.IDPrefix
		}
		if !c.Anonymous {
			s.User = shorten(c.Name)
			s.Unchecked = c.Tenant == "" && !c.LoggedIn && !c.Internal
		}
		all = append(all, s)
	}
	return all
}

// maxAway is how many stored sessions a node names.
const maxAway = 10_000

// Away returns this node's stored sessions that have no connection, and whose clients are not among
// some sightings. They are those of one tenant, or all for "".
func (l *Learner) Away(tenant string, seen Sightings) (away []Sighting) {
	wasSeen := seen.sessionTest()
	for session := range l.o.Broker.Sessions() {
		absence, isAway := session.Absence()
		if !isAway || !session.Stored() || session.Internal() || session.Parked() ||
			isReserved(session.ID()) || tenant != "" && session.Tenant() != tenant {
			continue
		}
		s := Sighting{
			Tenant: session.Tenant(), User: shorten(absence.Username), ID: shorten(session.ID()),
		}
		if !wasSeen(s) {
			away = append(away, s)
		}
		if len(away) == maxAway {
			break
		}
	}
	return away
}

func isReserved(id string) bool {
	return slices.ContainsFunc(broker.ReservedIDs,
		func(prefix string) bool { return strings.HasPrefix(id, prefix) })
}

// sessionTest returns a function that reports whether the client of a session was seen.
func (all Sightings) sessionTest() func(Sighting) bool {
	ids, pools := map[Sighting]bool{}, map[Sighting]bool{}
	for _, s := range all {
		if s.Pooled {
			pools[Sighting{Tenant: s.Tenant, User: s.User, ID: s.ID}] = true
		} else {
			ids[Sighting{Tenant: s.Tenant, ID: s.ID}] = true
		}
	}
	return func(s Sighting) bool {
		return ids[Sighting{Tenant: s.Tenant, ID: s.ID}] ||
			pools[Sighting{Tenant: s.Tenant, User: s.User, ID: generatedPrefix(s.ID)}]
	}
}

// Unseen is who may be locked out by rules that deny nothing of what was seen.
type Unseen struct {
	Users, Sessions []string
	// Unchecked are the user names that anybody can send, so that rules for them protect nothing.
	Unchecked []string
}

// Unseen compares the sightings with the users who have a password, and with the sessions that are
// away.
func (all Sightings) Unseen(users []string, away []Sighting) (u Unseen) {
	seen, checked := map[string]bool{}, map[string]bool{}
	for _, s := range all {
		if s.Tenant == "" && s.User != "" {
			seen[s.User] = true
			checked[s.User] = checked[s.User] || !s.Unchecked
		}
	}
	u.Users = slices.DeleteFunc(slices.Clone(users),
		func(name string) bool { return seen[shorten(name)] })
	for name, isChecked := range checked {
		if !isChecked {
			u.Unchecked = append(u.Unchecked, name)
		}
	}
	wasSeen := all.sessionTest()
	for _, s := range away {
		switch {
		case wasSeen(s):
		case s.Tenant != "":
			u.Sessions = append(u.Sessions, s.ID+"@"+s.Tenant)
		default:
			u.Sessions = append(u.Sessions, s.ID)
		}
	}
	return u
}

// Sentences returns a warning for each of the lists that is not empty.
func (u Unseen) Sentences() (all []string) {
	warn := func(format string, names []string) {
		if len(names) > 0 {
			all = append(all, fmt.Sprintf(format, listNames(names)))
		}
	}
	warn("These users never connected, so the rules may lock them out: %s.", u.Users)
	warn("These clients have a stored session and never connected, so the rules may lock them "+
		"out: %s.", u.Sessions)
	warn("Nobody checks these user names, so any client can get their rights: %s.", u.Unchecked)
	return all
}
