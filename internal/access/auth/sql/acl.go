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
	if b.superusers, err = b.statement(o.SuperuserQuery, numbered); err != nil {
		return err
	}
	if withAccess(o.ACLQuery, "") == o.ACLQuery {
		b.rules, err = b.statement(o.ACLQuery, numbered)
		return err
	}
	b.topics = make(map[int]*statement)
	for _, access := range []int{acl.AccessRead, acl.AccessWrite, acl.AccessSubscribe} {
		value := strconv.Itoa(access)
		if numbered { // PostgreSQL infers the type, as for a parameter
			value = "'" + value + "'"
		}
		b.topics[access], err = b.statement(withAccess(o.ACLQuery, value), numbered)
		if err != nil {
			return err
		}
	}
	return nil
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
	topics := make(map[int][]string)
	for access, s := range b.topics {
		if err := s.each(ctx, c, func(_, row []string) error {
			if topics[access] = append(topics[access], row[0]); len(row) > 1 {
				return errors.New("expected only the topic from a query with %r")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	f.AddAccess(aclOption, topics)
	return b.rules.each(ctx, c, func(columns, row []string) error {
		r, err := ruleOf(columns, row)
		f.Rules = append(f.Rules, r)
		return err
	})
}

// ruleOf reads a row in the form of EMQX.
func ruleOf(columns, row []string) (r acl.GrantRule, _ error) {
	r.From = aclOption
	for i, text := range row {
		switch strings.ToLower(columns[i]) {
		case "permission":
			r.Permission = strings.TrimSpace(text) // CHAR(n) is padded
		case "action":
			r.Action = strings.TrimSpace(text)
		case "topic":
			r.Topic = text
		case "qos":
			for _, level := range auth.SplitList(text) {
				n, err := strconv.Atoi(level)
				if err != nil {
					return r, fmt.Errorf("expected NULL or a list like 0,1 in qos, not %.50q", text)
				}
				r.QoS = append(r.QoS, n)
			}
		case "retain":
			if on, err := strconv.ParseBool(text); err == nil {
				r.Retain = &on
			} else if text != "" {
				return r, fmt.Errorf("expected NULL, 0 or 1 in retain, not %.50q", text)
			}
		default:
			return r, fmt.Errorf("expected the columns permission, action, topic, qos and retain "+
				"from %s, not %q", aclOption, columns[i])
		}
	}
	return r, nil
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
