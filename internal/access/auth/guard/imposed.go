package guard

import (
	"fmt"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

// Imposed is a ban by an operator. It applies to clients that have everything that is set of
// Client, User and Address.
type Imposed struct {
	ID      string       `json:"id"`
	Client  string       `json:"client,omitempty"` // client id
	User    string       `json:"user,omitempty"`   // in all spellings, as for Ban
	Address netip.Prefix `json:"address,omitzero"`
	Since   time.Time    `json:"since"`
	Until   time.Time    `json:"until,omitzero"` // zero: for ever
	By      string       `json:"by"`             // the operator
	Why     string       `json:"why,omitempty"`  // in the operator's words
}

// Covers reports whether the ban applies to a login, if it has not ended.
func (b *Imposed) Covers(l auth.Login) bool { return b.covers(&l, fold(b.User), fold(l.User)) }

// covers is Covers for names that are folded already.
func (b *Imposed) covers(l *auth.Login, banned, user string) bool {
	return (b.Client == "" || b.Client == l.Client) &&
		(b.Address == netip.Prefix{} || b.Address.Contains(l.Address)) &&
		(b.User == "" || banned == user)
}

// sameAs reports whether two bans apply to the same clients.
func (b *Imposed) sameAs(o *Imposed) bool {
	return b.Client == o.Client && b.User == o.User && b.Address == o.Address
}

// String says who has banned the client, and why.
func (b *Imposed) String() string {
	text := "banned by the operator " + b.By
	if !b.Until.IsZero() {
		text += " until " + b.Until.UTC().Format(time.RFC3339)
	}
	if b.Why != "" {
		text += fmt.Sprintf(" (%s)", b.Why)
	}
	return text
}

// MaxImposed is how many bans a List has at most. Each login is compared with all of them.
const MaxImposed = 1000

// ErrFull is the error if a List has MaxImposed bans.
var ErrFull = fmt.Errorf("there are %d bans already: lift some, ban a network, or use the rules",
	MaxImposed)

// A LongerBanError refuses a ban that would shorten the one that the same clients have.
type LongerBanError struct{ Ban Imposed }

// Error names the ban that stays, and how to replace it.
func (e *LongerBanError) Error() string {
	forEver := ""
	if e.Ban.Until.IsZero() {
		forEver = ", for ever"
	}
	return fmt.Sprintf("already %s%s: to shorten the ban %s, lift it first", &e.Ban, forEver,
		e.Ban.ID)
}

// imposedTable is the table of the store with the bans. The key is Imposed.ID.
const imposedTable = format.BanTable

// banVersion is that of one ban, and of the list that a cluster shares.
const banVersion = format.Ban

// entry is a ban in a List. It never changes, so the versions of a List share it.
type entry struct {
	Imposed
	encoded []byte // Imposed, as the store and the Document have it
	user    string // folded
	// Until as an instant, so that setting the clock does not change how long the ban lasts. Zero:
	// it never ends, or the clock was behind Since, and only the date can tell.
	ends time.Time
	// ageOf is List.AgeOf for a ban of an earlier run, and else nil. Such a ban keeps its dates.
	ageOf func(date int64) time.Duration
}

// entryOf returns the entry that a restart or another node would make of a ban.
func entryOf(b Imposed) (*entry, error) {
	data, err := banVersion.Marshal(b)
	if err != nil {
		return nil, err
	}
	return decodeEntry(data)
}

func decodeEntry(data []byte) (*entry, error) {
	var b Imposed
	if err := banVersion.Unmarshal(data, &b); err != nil {
		return nil, err
	}
	encoded, err := banVersion.Marshal(b) // data may lack the version
	if err != nil {
		return nil, err
	}
	e := &entry{Imposed: b, encoded: encoded, user: fold(b.User)}
	if b.Since.Sub(clock.Now()) < clock.Tolerance && b.Until.Sub(b.Since) < 100*365*24*time.Hour {
		e.ends = clock.Instant(b.Until)
	}
	return e, nil
}

func (e *entry) over(now time.Time) bool {
	if e.ends.IsZero() {
		return !e.Until.IsZero() && !e.believedDate(clock.Shown(now)).Before(e.Until)
	}
	return !now.Before(e.ends)
}

// believedDate returns the present date, without an unbelievable leap since the ban began.
func (e *entry) believedDate(now time.Time) time.Time {
	if e.ageOf == nil || now.Sub(e.Since) < clock.Unbelievable {
		return now
	}
	believed := e.Since.Add(e.ageOf(e.Since.UnixMilli()))
	if now.Sub(believed) > clock.Unbelievable {
		return believed
	}
	return now
}

// dated returns the ban with the dates of the present clock.
func (e *entry) dated() Imposed {
	b := e.Imposed
	if by := clock.Date(e.ends).Sub(b.Until).Round(time.Second); !e.ends.IsZero() {
		b.Since, b.Until = b.Since.Add(by), b.Until.Add(by)
	}
	return b
}

// List has the bans that operators have imposed. They are in the store, so they outlive a restart
// if it does. In a cluster all machines share them.
type List struct {
	// AgeOf is broker.Broker.AgeOf. It may be set before Load.
	AgeOf func(date int64) time.Duration

	document *state.Document
	rows     rows
	inForce  atomic.Pointer[[]*entry] // never changed, but replaced
	// decoded has the bans of the last text of the Document, which the next text mostly repeats. It
	// is nil after the clock was set, so that their ends follow from their dates again.
	decoded atomic.Pointer[[]*entry]
}

// NewList returns an empty List, which Load makes usable. shared is nil if the broker is alone.
func NewList(shared files.Shared) *List {
	l := new(List)
	l.rows.list = l
	l.document = state.New(shared, state.Named(Document), &l.rows, l.Use)
	return l
}

// Load reads the bans. A cluster takes over those of the store if it has none yet.
func (l *List) Load(s store.Store) error {
	all, err := l.rows.open(s)
	if err != nil {
		return fmt.Errorf("load the bans: %w", err)
	}
	for _, e := range all {
		e.ends, e.ageOf = time.Time{}, l.AgeOf
	}
	shared := l.document.Shared()
	if shared {
		text, _ := l.document.Read() // only the local one fails
		if all, err = entriesOf(text, nil); err != nil {
			return err
		}
	}
	l.inForce.CompareAndSwap(nil, &all) // other nodes may have been faster
	if !shared && len(all) > 0 {
		_ = l.document.Share() // otherwise they are in force here, and the next change shares them
	}
	return nil
}

// All returns the bans in force, the oldest first.
func (l *List) All() (all []Imposed) {
	now := time.Now()
	for _, b := range l.current() {
		if !b.over(now) {
			all = append(all, b.dated())
		}
	}
	slices.SortFunc(all, func(a, b Imposed) int { return a.Since.Compare(b.Since) })
	return all
}

// current returns all bans, also those that have ended. The caller must not change them.
func (l *List) current() []*entry {
	if all := l.inForce.Load(); all != nil {
		return *all
	}
	return nil
}

// Find returns a ban that applies to a login, or nil.
func (l *List) Find(login auth.Login) *Imposed {
	all := l.current()
	if len(all) == 0 {
		return nil
	}
	now, user := time.Now(), fold(login.User)
	for _, b := range all {
		if b.covers(&login, b.user, user) && !b.over(now) {
			return new(b.dated())
		}
	}
	return nil
}

// Impose adds a ban, or replaces the one for the same clients. The caller sets ID. The ban returned
// has the ID that it had before, if it replaces one. If that one would last longer, it stays, and
// the error is a *LongerBanError. Impose waits for the store.
func (l *List) Impose(b Imposed) (Imposed, error) {
	err := l.change(func(all []*entry) ([]*entry, error) { return with(all, &b) })
	return b, err
}

// with returns the bans with one more at their end. If it replaces another one, it gets the ID of
// that.
func with(all []*entry, b *Imposed) ([]*entry, error) {
	if i := slices.IndexFunc(all, func(e *entry) bool { return e.sameAs(b) }); i >= 0 {
		old := all[i].dated()
		if !b.Until.IsZero() && (old.Until.IsZero() || old.Until.After(b.Until)) {
			return nil, &LongerBanError{old}
		}
		b.ID = old.ID
		all = slices.Delete(all, i, i+1)
	} else if len(all) >= MaxImposed {
		return nil, ErrFull
	}
	e, err := entryOf(*b)
	if err != nil {
		return nil, err
	}
	return append(all, e), nil
}

// Lift ends a ban. It reports whether there was one. It waits for the store.
func (l *List) Lift(id string) (lifted bool, err error) {
	has := func(e *entry) bool { return e.ID == id }
	err = l.change(func(all []*entry) ([]*entry, error) {
		lifted = slices.ContainsFunc(all, has)
		return slices.DeleteFunc(all, has), nil
	})
	return lifted && err == nil, err
}

// ClockSet gives the store the dates of the bans again, after the clock was set. It does not wait.
// The bans of a cluster keep their dates.
func (l *List) ClockSet(time.Duration) {
	l.decoded.Store(nil)
	if !l.document.Shared() {
		l.rows.redate()
	}
}

// ForClients is the guard for clients: besides a Guard, it has the bans that operators have
// imposed.
type ForClients struct {
	*Guard
	List *List
}

// Banned implements auth.Guard.
func (g ForClients) Banned(l auth.Login) bool { return g.List.Find(l) != nil || g.Guard.Banned(l) }

// WhyBanned implements auth.Explainer.
func (g ForClients) WhyBanned(l auth.Login) string {
	if b := g.List.Find(l); b != nil {
		return b.String()
	}
	return ""
}
