package sql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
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
	Connections              int // maximum number of connections; 0 means defaultConnections
	// Gate limits how many hashes are computed at the same time.
	Gate *auth.Gate
}

// Backend reads users from a database.
type Backend struct {
	db                *sql.DB
	connections       auth.Connections
	gate              *auth.Gate
	users, groups     *statement // each is nil without its query
	superusers, rules *statement
	topics            map[int]*statement // instead of rules, by the value of %r
	decoy             auth.Decoy
}

var (
	_ auth.Backend   = (*Backend)(nil)
	_ auth.Rechecker = (*Backend)(nil)
)

// New returns a Backend. It does not connect to the database yet.
func New(o Options) (*Backend, error) {
	db, numbered, err := open(o.URL, o.Password)
	if err != nil {
		return nil, err
	}
	n := o.Connections
	if n <= 0 {
		n = defaultConnections
	}
	db.SetMaxOpenConns(n)
	db.SetMaxIdleConns(n)
	db.SetConnMaxLifetime(maxLifetime)
	db.SetConnMaxIdleTime(maxIdle)
	b := &Backend{db: db, connections: auth.NewConnections(n), gate: o.Gate}
	if b.users, err = b.statement(o.Query, numbered); err == nil {
		b.groups, err = b.statement(o.GroupQuery, numbered)
	}
	if err == nil {
		err = b.prepareACL(&o, numbered)
	}
	if err == nil && (b.users == nil && !b.HasACL() ||
		b.users != nil && !strings.ContainsAny(b.users.letters, "uc")) {
		err = errors.New(
			"expected a query with %u, or with %c: without one it finds the same for all")
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return b, nil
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
	text, attributes, err := b.user(ctx, r.Client)
	if errors.Is(err, sql.ErrNoRows) || isUnstorable(err, b.users, r.Client) {
		return b.decoy.Unknown(ctx, b.gate, r)
	}
	if err != nil {
		return auth.Answer{}, err
	}
	if text == "" {
		return auth.Denied("the user has no password"), nil
	}
	answer, err := b.decoy.Check(ctx, b.gate, r, text)
	if err != nil || answer.Verdict != auth.Allow {
		return answer, err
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
	text, attributes, err := b.user(ctx, c)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	return err == nil && proof == text && auth.KeepsTenant(c, attributes), err
}

// user returns the hash and the attributes of a user. The error is sql.ErrNoRows if the user is
// unknown.
func (b *Backend) user(
	ctx context.Context, c *broker.Client,
) (hash string, attributes map[string][]string, err error) {
	rows, err := b.users.run(ctx, c)
	if err != nil {
		return "", nil, err
	}
	defer rows.Close()
	columns, err := rows.Columns()
	if err != nil {
		return "", nil, err
	}
	if !rows.Next() {
		if err := rows.Err(); err != nil {
			return "", nil, err
		}
		return "", nil, sql.ErrNoRows
	}
	values, to := make([]sql.NullString, len(columns)), make([]any, len(columns))
	for i := range values {
		to[i] = &values[i]
	}
	if err := rows.Scan(to...); err != nil {
		return "", nil, err
	}
	if rows.Next() {
		return "", nil, fmt.Errorf("expected one row for user %q, not several", c.Username)
	}
	attributes = map[string][]string{}
	for i, v := range values[1:] {
		if list := auth.SplitList(v.String); len(list) > 0 {
			attributes[columns[i+1]] = list
		}
	}
	return values[0].String, attributes, rows.Err()
}

// maxGroups limits the number of groups of one user.
const maxGroups = 10_000

func (b *Backend) groupsOf(ctx context.Context, c *broker.Client) ([]string, error) {
	rows, err := b.groups.run(ctx, c)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	var groups []string
	for rows.Next() {
		var group sql.NullString
		if err := rows.Scan(&group); err != nil {
			return nil, err
		}
		if groups = append(groups, group.String); len(groups) > maxGroups {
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

	mu       sync.Mutex // guards prepared; also held while the query is prepared
	prepared *sql.Stmt
}

func (b *Backend) statement(text string, numbered bool) (*statement, error) {
	if text == "" {
		return nil, nil
	}
	q, err := parseQuery(text, numbered)
	return &statement{query: q, db: b.db, connections: b.connections}, err
}

// result is the rows of a query. It has one of the connections until Close is called, once.
type result struct {
	*sql.Rows
	connections auth.Connections
}

func (r result) Close() {
	_ = r.Rows.Close() // Err reports the same
	r.connections.Release()
}

// run runs the query when it is the client's turn.
func (s *statement) run(ctx context.Context, c *broker.Client) (result, error) {
	if err := s.connections.Acquire(ctx); err != nil {
		return result{}, err
	}
	rows, err := s.rowsOf(ctx, c)
	if err != nil {
		s.connections.Release()
	}
	return result{rows, s.connections}, err
}

func (s *statement) rowsOf(ctx context.Context, c *broker.Client) (*sql.Rows, error) {
	stmt, err := s.prepare(ctx)
	if err != nil {
		return nil, err
	}
	args := make([]any, len(s.letters))
	for i := range args {
		args[i] = auth.ValueOf(s.letters[i], c, nil)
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
