package sql

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/sqltext"
)

// GoAuth is a Backend for the queries of mosquitto-go-auth. Each has one column. Only the first row
// counts, except for topics. Text in quotes is never a placeholder.
type GoAuth struct{ *Backend }

// NewGoAuth returns a GoAuth. It does not connect to the database yet.
func NewGoAuth(o Options) (*GoAuth, error) {
	o.doubleQuotedStrings = true
	b, numbered, err := connect(o)
	if err != nil {
		return nil, err
	}
	g := &GoAuth{b}
	if err := g.prepare(&o, numbered); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return g, nil
}

func (g *GoAuth) prepare(o *Options, numbered bool) (err error) {
	if o.GroupQuery != "" {
		return auth.InOption("auth_sql_group_query", errors.New("expected no auth_compat with it"))
	}
	if g.scheme, err = auth.ParseScheme(o.Hash); err != nil {
		return auth.InOption("auth_sql_hash", err)
	}
	g.users, g.superusers = g.statement(o.Query, numbered), g.statement(o.SuperuserQuery, numbered)
	if g.users != nil && g.users.letters == "" {
		return errors.New("expected a query with %u: without it, it finds the same for all")
	}
	if o.ACLQuery == "" {
		return nil
	}
	g.topics = map[int]*statement{}
	for _, access := range accesses {
		text := withAccess(o.ACLQuery, accessText(access, numbered))
		g.topics[access] = g.statement(text, numbered)
	}
	return nil
}

// statement replaces %u with a parameter. For PostgreSQL that is $1 in all places, so that it
// infers the type as it does for go-auth.
func (g *GoAuth) statement(text string, numbered bool) *statement {
	if text == "" {
		return nil
	}
	user, _ := auth.ParseTemplate("%u", "u") // This template is valid.
	s := &statement{db: g.db, connections: g.connections, takesAnyName: true}
	s.text = sqltext.Rewrite(text, func(rest string) (int, string) {
		switch {
		case !strings.HasPrefix(rest, "%u") || wordAt(rest[2:]):
			return 0, ""
		case numbered && s.parameters != nil:
			return 2, "$1"
		}
		return 2, s.addParameter(user, numbered)
	})
	return s
}

// column returns the only column of a query. s may be nil.
func (s *statement) column(ctx context.Context, c *broker.Client) (values []string, _ error) {
	err := s.each(ctx, c, func(_, row []string) error {
		if len(row) > 1 {
			return fmt.Errorf("expected only the topic, the hash or the count, not %d columns", len(row))
		}
		values = append(values, row[0])
		return nil
	})
	if err != nil && s.takesAnyName && isUnstorable(err, s, c) {
		return nil, nil
	}
	return values, err
}

// first returns the first value of a query, or "".
func (s *statement) first(ctx context.Context, c *broker.Client) (string, error) {
	values, err := s.column(ctx, c)
	if err != nil || values == nil {
		return "", err
	}
	return values[0], nil
}

// counts reports whether a query returns a number above 0. A boolean is no number for go-auth.
func (s *statement) counts(ctx context.Context, c *broker.Client) (bool, error) {
	text, err := s.first(ctx, c)
	n, _ := strconv.Atoi(text)
	return n > 0, err
}

// Check looks the user up and checks the password.
func (g *GoAuth) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if g.users == nil {
		return auth.Unknown("it has only ACLs"), nil
	}
	hash, err := g.users.first(ctx, r.Client)
	switch {
	case err != nil:
		return auth.Answer{}, err
	case hash == "":
		return g.decoy.Unknown(ctx, g.gate, r)
	}
	return g.decoy.CheckStored(ctx, g.gate, r, g.scheme, auth.Stored{Hash: hash})
}

// Recheck reports whether the user still exists with the hash that the password matched.
func (g *GoAuth) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	hash, err := g.users.first(ctx, c)
	return err == nil && proof == auth.Stored{Hash: hash}.Proof(), err
}

// FindUser implements auth.Directory.
func (g *GoAuth) FindUser(ctx context.Context, c *broker.Client) (bool, error) {
	hash, err := g.users.first(ctx, c)
	return hash != "", err
}

// HasUser is for a Query that counts users instead of returning a hash.
func (g *GoAuth) HasUser(ctx context.Context, c *broker.Client) (bool, error) {
	return g.users.counts(ctx, c)
}

// IsSuperuser runs the SuperuserQuery.
func (g *GoAuth) IsSuperuser(ctx context.Context, c *broker.Client) (bool, error) {
	return g.superusers.counts(ctx, c)
}

// FetchACL implements auth.Source.
func (g *GoAuth) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) (err error) {
	f.Superuser, err = g.IsSuperuser(ctx, c)
	if err != nil || f.Superuser {
		return err
	}
	topics, err := g.Topics(ctx, c)
	f.AddAccess(aclOption, acl.GoAuthPatterns, topics)
	return err
}
