package sql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/sqltext"
)

const aclOption = "auth_sql_acl_query"

var _ auth.Source = (*Backend)(nil)

func (b *Backend) prepareACL(o *Options, numbered bool) (err error) {
	if b.superusers, err = b.statement(o.SuperuserQuery, auth.ACLLetters, numbered); err != nil {
		return auth.InOption("auth_sql_superuser_query", err)
	}
	if withAccess(o.ACLQuery, "") == o.ACLQuery {
		b.rules, err = b.statement(o.ACLQuery, auth.ACLLetters, numbered)
		return auth.InOption(aclOption, err)
	}
	b.topics = make(map[int]*statement)
	for _, access := range accesses {
		text := withAccess(o.ACLQuery, accessText(access, numbered))
		b.topics[access], err = b.statement(text, auth.ACLLetters, numbered)
		if err != nil {
			return auth.InOption(aclOption, err)
		}
	}
	return nil
}

// accesses are the values of %r.
var accesses = []int{acl.AccessRead, acl.AccessWrite, acl.AccessSubscribe}

func accessText(access int, numbered bool) string {
	if numbered { // PostgreSQL infers the type, as for a parameter
		return "'" + strconv.Itoa(access) + "'"
	}
	return strconv.Itoa(access)
}

func withAccess(query, value string) string {
	return sqltext.Rewrite(query, func(rest string) (int, string) {
		if strings.HasPrefix(rest, "%r") && !wordAt(rest[2:]) {
			return 2, value
		}
		return 0, ""
	})
}

// HasACL implements auth.Source.
func (b *Backend) HasACL() bool { return b.rules != nil || b.topics != nil }

// FetchACL implements auth.Source.
func (b *Backend) FetchACL(ctx context.Context, c *broker.Client, f *acl.Fetched) error {
	err := b.superusers.each(ctx, c, func(_, row []string) error {
		n, _ := strconv.Atoi(row[0]) // a count, or else a boolean or MySQL's BIT(1)
		f.Superuser = f.Superuser || n > 0 || row[0] == "true" || row[0] == "\x01"
		return nil
	})
	if err != nil || f.Superuser {
		return err
	}
	topics, err := b.Topics(ctx, c)
	if err != nil {
		return err
	}
	f.AddAccess(aclOption, acl.Patterns, topics)
	return b.rules.each(ctx, c, func(columns, row []string) error {
		rules, err := acl.ReadRule(aclOption, fieldsOf(columns, row))
		if err != nil {
			return fmt.Errorf("%s: rule %d: %w", aclOption, len(f.Rules)+1, err)
		}
		f.Rules = append(f.Rules, rules...)
		return nil
	})
}

// Topics returns the result of the ACLQuery for each access value.
func (b *Backend) Topics(ctx context.Context, c *broker.Client) (_ map[int][]string, err error) {
	topics := make(map[int][]string)
	for access, s := range b.topics {
		topics[access], err = s.column(ctx, c)
		if err != nil {
			return nil, err
		}
	}
	return topics, nil
}

// fieldsOf returns the columns of a row that are neither NULL nor empty.
func fieldsOf(columns, row []string) map[string]any {
	fields := make(map[string]any)
	for i, text := range row {
		name := strings.ToLower(columns[i])
		switch name {
		case "qos":
			text = strings.Trim(text, " {}") // an array of PostgreSQL has braces
		case "permission", "action", "retain", "ipaddr":
			text = strings.TrimSpace(text) // CHAR(n) is padded
		}
		if text != "" {
			fields[name] = text
		}
	}
	return fields
}

// each calls fn for the rows of a query, with NULL as an empty text. s may be nil.
func (s *statement) each(
	ctx context.Context, c *broker.Client, fn func(columns, row []string) error,
) error {
	if s == nil {
		return nil
	}
	rows, err := s.run(ctx, c)
	if err != nil {
		return err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil || len(columns) == 0 {
		return cmp.Or(err, errors.New("expected a query with columns"))
	}
	to, row := make([]any, len(columns)), make([]string, len(columns))
	for i := range to {
		to[i] = new(sql.NullString)
	}
	for n := 0; rows.Next(); n++ {
		if n == acl.MaxGrant {
			return fmt.Errorf("expected at most %d rows for user %q", acl.MaxGrant, c.Username)
		}
		if err := rows.Scan(to...); err != nil {
			return err
		}
		for i := range row {
			row[i] = to[i].(*sql.NullString).String
		}
		if err := fn(columns, row); err != nil {
			return err
		}
	}
	return rows.Err()
}
