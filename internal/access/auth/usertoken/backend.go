package usertoken

import (
	"context"
	"io"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

// Name is the backend's name in auth_chain.
const Name = "user_token"

// A Database has the users that tokens name.
type Database interface {
	io.Closer
	HasACL() bool
	HasUser(ctx context.Context, c *broker.Client) (bool, error)
	IsSuperuser(ctx context.Context, c *broker.Client) (bool, error)
	// Topics returns the allowed topics by the access values of package acl.
	Topics(ctx context.Context, c *broker.Client) (map[int][]string, error)
}

// Backend verifies a token, and asks a database about its user.
type Backend struct {
	Verifier
	Database
}

var (
	_ auth.Backend   = (*Backend)(nil)
	_ auth.Rechecker = (*Backend)(nil)
	_ auth.Source    = (*Backend)(nil)
)

// Name returns Name.
func (*Backend) Name() string { return Name }

// FindUser implements auth.Directory. The usernames of this backend are tokens, so it has none.
func (*Backend) FindUser(context.Context, *broker.Client) (bool, error) { return false, nil }

// client returns c as the database sees it.
func (t Token) client(c *broker.Client) *broker.Client {
	return &broker.Client{ID: c.ID, Username: t.User, HasUsername: true}
}

// Check accepts a valid token whose user exists. The password does not matter.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	t, valid := b.ForLogin(r.Client.Username)
	if !valid {
		return auth.Unknown("the user name is no valid token"), nil
	}
	exists, err := b.HasUser(ctx, t.client(r.Client))
	if err != nil || !exists {
		return auth.Unknown("the token's user is unknown"), err
	}
	return auth.Answer{Verdict: auth.Allow, Reason: "token", Expires: t.Expires}, nil
}

// Recheck reports whether the token is still valid, and its user still exists.
func (b *Backend) Recheck(ctx context.Context, c *broker.Client, _ any) (bool, error) {
	t, valid := b.ForTopics(c.Username)
	if !valid {
		return false, nil
	}
	return b.HasUser(ctx, t.client(c))
}

// FetchACL implements auth.Source.
func (b *Backend) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) (err error) {
	if t, valid := b.ForLogin(c.Username); valid {
		f.Superuser, err = b.IsSuperuser(ctx, t.client(c))
	}
	t, valid := b.ForTopics(c.Username)
	if err != nil || f.Superuser || !valid {
		return err
	}
	topics, err := b.Topics(ctx, t.client(c))
	for _, filters := range topics {
		for i := range filters {
			filters[i] = withUser(filters[i], t.User)
		}
	}
	f.AddAccess("auth_user_token_sql_acl_query", acl.GoAuthPatterns, topics)
	return err
}

// withUser fills in %u. It returns "" if the name would change the meaning of the filter.
func withUser(filter, user string) string {
	changesMeaning := strings.ContainsAny(user, "/+#%") || strings.HasPrefix(user, "$")
	if changesMeaning && strings.Contains(filter, "%u") {
		return ""
	}
	return strings.ReplaceAll(filter, "%u", user)
}
