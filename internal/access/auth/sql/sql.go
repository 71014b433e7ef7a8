package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// Name is the backend's name in auth_chain.
const Name = "sql"

// Options name the database and the queries.
type Options struct {
	URL      string // the forms are those in errURL; without a password
	Password string
	// Query returns the hash of a user's password, followed by attributes of the user. If it
	// returns no row, the user is unknown. GroupQuery returns one group in each row; it may be
	// empty. Both may contain %u, %c and %a.
	Query, GroupQuery string
	// ACLQuery returns the rules of a client, and SuperuserQuery whether it needs none. With
	// ACLQuery, Query may be empty.
	ACLQuery, SuperuserQuery string
	// Hash is the text of an auth.Scheme; it may be empty. With it, the columns password_hash and
	// salt of Query are found by their names.
	Hash        string
	Connections int // maximum number of connections; 0 means defaultConnections
	// Gate limits how many hashes are computed at the same time.
	Gate *auth.Gate

	// doubleQuotedStrings makes SQLite read "text" as a string if no column has that name. It is
	// off by default, because a misspelled column could then make a condition true.
	doubleQuotedStrings bool
}

// Backend reads users from a database.
type Backend struct {
	db                *sql.DB
	connections       auth.Connections
	gate              *auth.Gate
	users, groups     *statement // each is nil without its query
	superusers, rules *statement
	topics            map[int]*statement // instead of rules, by the value of %r
	scheme            *auth.Scheme       // may be nil
	decoy             auth.Decoy
}

var (
	_ auth.Backend   = (*Backend)(nil)
	_ auth.Rechecker = (*Backend)(nil)
)

// New returns a Backend. It does not connect to the database yet.
func New(o Options) (*Backend, error) {
	b, numbered, err := connect(o)
	if err != nil {
		return nil, err
	}
	if err := b.prepare(&o, numbered); err != nil {
		return nil, errors.Join(err, b.Close())
	}
	return b, nil
}

// connect returns a Backend without queries. numbered is that of open.
func connect(o Options) (_ *Backend, numbered bool, _ error) {
	db, numbered, err := open(&o)
	if err != nil {
		return nil, false, err
	}
	n := o.Connections
	if n <= 0 {
		n = defaultConnections
	}
	db.SetMaxOpenConns(n)
	db.SetMaxIdleConns(n)
	db.SetConnMaxLifetime(maxLifetime)
	db.SetConnMaxIdleTime(maxIdle)
	return &Backend{db: db, connections: auth.NewConnections(n), gate: o.Gate}, numbered, nil
}

// prepare reads the queries and the scheme.
func (b *Backend) prepare(o *Options, numbered bool) (err error) {
	if b.scheme, err = auth.ParseScheme(o.Hash); err != nil {
		return auth.InOption("auth_sql_hash", err)
	}
	if b.users, err = b.statement(o.Query, auth.ClientLetters, numbered); err != nil {
		return auth.InOption("auth_sql_query", err)
	}
	if b.groups, err = b.statement(o.GroupQuery, auth.ClientLetters, numbered); err != nil {
		return auth.InOption("auth_sql_group_query", err)
	}
	if err := b.prepareACL(o, numbered); err != nil {
		return err
	}
	if b.users == nil && !b.HasACL() ||
		b.users != nil && !strings.ContainsAny(b.users.letters, auth.IdentityLetters) {
		return auth.InOption("auth_sql_query", errors.New(
			"expected a query with %u, or with %c: without one it finds the same for all"))
	}
	return nil
}

// Close closes the connections.
func (b *Backend) Close() error { return b.db.Close() }

// Name returns Name.
func (*Backend) Name() string { return Name }

// Check looks the user up and checks the password.
func (b *Backend) Check(ctx context.Context, r *auth.Request) (auth.Answer, error) {
	if b.users == nil {
		return auth.Unknown("it has only ACLs"), nil
	}
	if !r.Client.HasUsername && strings.Contains(b.users.letters, "u") {
		return auth.Unknown("no user name"), nil
	}
	stored, attributes, err := b.user(ctx, r.Client)
	if errors.Is(err, sql.ErrNoRows) || isUnstorable(err, b.users, r.Client) {
		return b.decoy.Unknown(ctx, b.gate, r)
	}
	if err != nil {
		return auth.Answer{}, err
	}
	if stored.Hash == "" {
		return auth.Denied("the user has no password"), nil
	}
	answer, err := b.decoy.CheckStored(ctx, b.gate, r, b.scheme, stored)
	if err != nil || answer.Verdict != auth.Allow {
		return answer, err
	}
	if auth.OverridesID(r.Client, strings.Join(attributes[auth.OverrideField], ",")) {
		return auth.Denied(auth.OverrideReason), nil
	}
	if b.groups != nil {
		groups, err := b.groupsOf(ctx, r.Client)
		if err != nil {
			return auth.Answer{}, err
		}
		if len(groups) > 0 {
			attributes["groups"] = groups
		}
	}
	answer.Attributes, answer.OfTenant = attributes, strings.Contains(b.users.letters, "t")
	return answer, nil
}

// Recheck reports whether the user still exists with the hash that the password matched.
func (b *Backend) Recheck(ctx context.Context, c *broker.Client, proof any) (bool, error) {
	if b.users == nil {
		return false, nil
	}
	stored, attributes, err := b.user(ctx, c)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil && proof == stored.Proof() && auth.KeepsTenant(c, attributes), err
}

// FindUser implements auth.Directory.
func (b *Backend) FindUser(ctx context.Context, c *broker.Client) (bool, error) {
	if b.users == nil {
		return false, nil
	}
	_, _, err := b.user(ctx, c)
	if errors.Is(err, sql.ErrNoRows) || isUnstorable(err, b.users, c) {
		return false, nil
	}
	return err == nil, err
}

// user returns the hash and the attributes of a user. The error is sql.ErrNoRows if the user is
// unknown.
func (b *Backend) user(
	ctx context.Context, c *broker.Client,
) (stored auth.Stored, attributes map[string][]string, err error) {
	rows, err := b.users.run(ctx, c)
	if err != nil {
		return stored, nil, err
	}
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	if err != nil {
		return stored, nil, err
	}
	if !rows.Next() {
		if err := rows.Err(); err != nil {
			return stored, nil, err
		}
		return stored, nil, sql.ErrNoRows
	}
	values, to := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range values {
		to[i] = &values[i]
	}
	if err := rows.Scan(to...); err != nil {
		return stored, nil, err
	}
	if rows.Next() {
		return stored, nil, fmt.Errorf("expected one row for user %q, not several", c.Username)
	}
	if err := rows.Err(); err != nil {
		return stored, nil, err
	}
	return b.readUser(columns, values)
}

// readUser splits a row into the password and the attributes.
func (b *Backend) readUser(
	columns []*sql.ColumnType, values []sql.NullString,
) (stored auth.Stored, attributes map[string][]string, _ error) {
	find := func(name string) int {
		if b.scheme == nil {
			return -1
		}
		return slices.IndexFunc(columns,
			func(c *sql.ColumnType) bool { return strings.EqualFold(c.Name(), name) })
	}
	hashAt, passwordAt, saltAt := find("password_hash"), find("password"), find(auth.SaltField)
	if hashAt < 0 {
		hashAt = max(passwordAt, 0)
	}
	attributes = map[string][]string{}
	for i, v := range values {
		switch i {
		case hashAt:
			stored.Hash = v.String
		case saltAt:
			stored.Salt = v.String
		case passwordAt: // a secret must not become an attribute
		default:
			list, isArray, err := elementsOf(columns[i], v.String)
			if err != nil {
				return stored, nil, err
			}
			if !isArray {
				list = auth.SplitList(v.String)
			}
			if len(list) > 0 {
				attributes[columns[i].Name()] = list
			}
		}
	}
	return stored, attributes, nil
}

// maxGroups limits the number of groups of one user.
const maxGroups = 10_000

func (b *Backend) groupsOf(ctx context.Context, c *broker.Client) ([]string, error) {
	rows, err := b.groups.run(ctx, c)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	columns, err := rows.ColumnTypes()
	if err != nil {
		return nil, err
	}
	var groups []string
	for rows.Next() {
		var group sql.NullString
		if err := rows.Scan(&group); err != nil {
			return nil, err
		}
		list, isArray, err := elementsOf(columns[0], group.String)
		if err != nil {
			return nil, err
		}
		if !isArray {
			list = []string{group.String}
		}
		groups = append(groups, list...)
		if len(groups) > maxGroups {
			return nil, fmt.Errorf("expected at most %d groups for user %q", maxGroups, c.Username)
		}
	}
	return groups, rows.Err()
}

// statement is a query that is prepared on its first use.
type statement struct {
	query
	db          *sql.DB
	connections auth.Connections
	// takesAnyName makes column return no rows for a name that the database cannot store.
	takesAnyName bool

	mu       sync.Mutex // guards prepared; also held while the query is prepared
	prepared *sql.Stmt
}

func (b *Backend) statement(text, letters string, numbered bool) (*statement, error) {
	if text == "" {
		return nil, nil
	}
	q, err := parseQuery(text, letters, numbered)
	return &statement{query: q, db: b.db, connections: b.connections}, err
}

// result is the rows of a query. It has one of the connections until Close is called, once.
type result struct {
	*sql.Rows
	release func()
}

func (r result) Close() {
	_ = r.Rows.Close() // Err reports the same
	r.release()
}

// run runs the query when it is the client's turn.
func (s *statement) run(ctx context.Context, c *broker.Client) (result, error) {
	release, err := s.connections.Acquire(ctx)
	if err != nil {
		return result{}, err
	}
	rows, err := s.rowsOf(ctx, c)
	if err != nil {
		release()
	}
	return result{rows, release}, err
}

func (s *statement) rowsOf(ctx context.Context, c *broker.Client) (*sql.Rows, error) {
	stmt, err := s.prepare(ctx)
	if err != nil {
		return nil, err
	}
	args, err := s.arguments(auth.ValuesOf(c, nil))
	if err != nil {
		return nil, err
	}
	return stmt.QueryContext(ctx, args...)
}

func (s *statement) prepare(ctx context.Context) (*sql.Stmt, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.prepared != nil {
		return s.prepared, nil
	}
	stmt, err := s.db.PrepareContext(ctx, s.text)
	if err == nil {
		s.prepared = stmt // database/sql prepares it again on other connections
	}
	return stmt, err
}
