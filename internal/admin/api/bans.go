package api

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/access/auth/guard"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/clock"
)

// bans has the operations about who may not connect for a time.
type bans struct{ *Operations }

// Ban is a ban by an operator, or because of failed logins. It applies to clients that have all of
// client, user and address that are there.
type Ban struct {
	ID       string    `json:"id"`
	Client   string    `json:"client,omitempty" doc:"the client id"`
	User     string    `json:"user,omitempty"`
	Address  string    `json:"address,omitempty" doc:"an IP address or a network"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until,omitzero" doc:"absent: never"`
	By       string    `json:"by,omitempty" doc:"the operator; absent for an automatic ban"`
	Why      string    `json:"why,omitempty" doc:"the operator's reason"`
	Attempts int       `json:"attempts,omitempty" doc:"failed logins that led to the ban"`
	Cause    string    `json:"cause,omitempty" doc:"why the last of them failed"`
	Admin    bool      `json:"admin,omitempty" doc:"it applies to logins at the admin listener, and not to clients"`
}

// NewBan is what an operator says about a ban.
type NewBan struct {
	Client  string    `json:"client,omitempty" maxLength:"65535" doc:"a client id"`
	User    string    `json:"user,omitempty" maxLength:"65535"`
	Address string    `json:"address,omitempty" doc:"an IP address or a network, such as 10.1.0.0/16; a single IPv6 address stands for its /64"`
	Until   time.Time `json:"until,omitzero" doc:"by default the ban never expires"`
	Why     string    `json:"why,omitempty" maxLength:"200" doc:"for the log and for other operators"`
}

type imposedBan struct {
	Body struct {
		Ban
		Disconnected int `json:"disconnected" doc:"clients that were connected"`
	}
}

func (b bans) mount(a *admin.API) {
	const tag, path = "Bans", "/bans"
	admin.Add(a, accounts.ReadClients, admin.Describe(http.MethodGet, path, "list-bans", tag,
		"List bans, both by operators and for failed logins"),
		func(context.Context, *struct{}) (*admin.Items[Ban], error) {
			return admin.ItemsOf(b.all()), nil
		})
	admin.Add(a, accounts.ActOnClients, admin.Describe(http.MethodPost, path, "ban", tag,
		"Ban a client id, a user or an address, and disconnect matching clients"), b.impose)
	admin.Add(a, accounts.ActOnClients, admin.Describe(http.MethodDelete, path+"/{id}", "lift-ban",
		tag, "Lift a ban"), b.lift)
}

// guessed begins the ID of a ban because of failed logins. The rest has the address and the user,
// behind atAdmin if the logins were those of operators.
const guessed, atAdmin = "login-", "admin."

func (b bans) all() (all []Ban) {
	for _, i := range b.Access.Imposed.All() {
		all = append(all, banOf(&i))
	}
	for _, g := range b.Access.Bans() {
		id := base64.RawURLEncoding.EncodeToString([]byte(g.Address + "\x00" + g.User))
		if g.Admin {
			id = atAdmin + id
		}
		all = append(all, Ban{
			ID: guessed + id, User: g.User, Address: g.Address, Since: g.Since.UTC(),
			Until: g.Until.UTC(), Attempts: g.Attempts, Cause: g.Cause, Admin: g.Admin,
		})
	}
	return all
}

func banOf(i *guard.Imposed) Ban {
	out := Ban{
		ID: i.ID, Client: i.Client, User: i.User, Since: i.Since, Until: i.Until, By: i.By,
		Why: i.Why,
	}
	switch {
	case i.Address.IsSingleIP():
		out.Address = i.Address.Addr().String()
	case i.Address.IsValid():
		out.Address = i.Address.String()
	}
	return out
}

func (b bans) impose(ctx context.Context, in *struct{ Body NewBan }) (*imposedBan, error) {
	n := &in.Body
	admin.Note(ctx, slog.String("client", n.Client), slog.String("user", n.User),
		slog.String("source", n.Address), slog.String("why", n.Why))
	if !n.Until.IsZero() {
		admin.Note(ctx, slog.Time("until", n.Until))
	}
	i := guard.Imposed{
		ID: strings.ToLower(rand.Text()[:8]), Client: n.Client, User: n.User,
		Since: clock.Now().UTC().Truncate(time.Second), Until: n.Until.UTC(),
		By: admin.CallerOf(ctx).Name, Why: n.Why,
	}
	switch {
	case n.Client == "" && n.User == "" && n.Address == "":
		return nil, admin.Invalid("body", "expected a client, a user or an address")
	case !n.Until.IsZero() && !n.Until.After(clock.Now()):
		return nil, admin.Invalid("body.until", "the time is in the past")
	}
	if n.Address != "" {
		network, err := parseNetwork(n.Address)
		if err != nil {
			return nil, admin.Invalid("body.address", "expected an IP address or a network")
		}
		if i.Address = network.Masked(); network.IsSingleIP() {
			i.Address = auth.Network(network.Addr())
		}
	}
	i, err := b.Access.Imposed.Impose(i)
	if errors.Is(err, guard.ErrFull) {
		return nil, admin.NewProblem(http.StatusConflict, "too_many", err.Error())
	}
	if longer, ok := errors.AsType[*guard.LongerBanError](err); ok {
		return nil, admin.NewProblem(http.StatusConflict, "longer_ban", longer.Error())
	}
	if admin.Disagreement(err) != nil {
		return nil, admin.Disagreement(err)
	}
	if err != nil {
		return nil, err
	}
	out := &imposedBan{}
	out.Body.Ban, out.Body.Disconnected = banOf(&i), b.enforce(ctx, &i)
	return out, nil
}

// enforce disconnects the clients that a ban covers, and returns how many there were.
func (b bans) enforce(ctx context.Context, i *guard.Imposed) (n int) {
	for s := range b.Broker.Sessions() {
		c := s.Client()
		if c != nil && !s.Internal() && i.Covers(auth.LoginOf(c)) && s.Disconnect(byOperator(ctx)) {
			n++
		}
	}
	return n
}

func (b bans) lift(ctx context.Context, in *textID) (*struct{}, error) {
	admin.Note(ctx, slog.String("ban", in.ID))
	if id, ok := strings.CutPrefix(in.ID, guessed); ok {
		id, isAdmin := strings.CutPrefix(id, atAdmin)
		text, err := base64.RawURLEncoding.DecodeString(id)
		address, user, _ := strings.Cut(string(text), "\x00")
		if err == nil && b.Access.LiftBan(address, user, isAdmin) {
			return nil, nil
		}
	} else if lifted, err := b.Access.Imposed.Lift(in.ID); admin.Disagreement(err) != nil {
		return nil, admin.Disagreement(err)
	} else if lifted || err != nil {
		return nil, err
	}
	return nil, admin.NotFound("unknown_ban", "there is no such ban, or it has expired")
}
