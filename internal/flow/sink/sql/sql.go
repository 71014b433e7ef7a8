// Package sql puts results into databases: PostgreSQL and its relatives such as TimescaleDB, MySQL
// and MariaDB, and SQLite.
//
// An action has a statement with placeholders, which become parameters. So a value is never read as
// SQL. All results that are sent together are one transaction.
package sql

import (
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/uniomq/unio/internal/flow/lang"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sqldriver"
	"github.com/uniomq/unio/internal/lib/value"
)

// options are the keys of a connector.
type options struct {
	URL       string `toml:"url"`
	Encrypted bool   `toml:"tls"`
	sink.TLS
}

type connector struct {
	db *sql.DB
	// the database is PostgreSQL: its parameters are $1 and $2 instead of question marks, and a
	// transaction needs one exchange with the server
	postgres bool
	sqlite   bool
	// connections is the size of the pool.
	connections int
}

const (
	maxConnections = 16
	maxLifetime    = 30 * time.Minute // a database may have got a new address
	maxIdle        = 5 * time.Minute
)

// New makes a connector to a database. The scheme of the URL says which one.
func New(t sink.Table) sink.Connector {
	var o options
	if !t.Decode(&o) {
		return nil
	}
	c := &connector{connections: sink.LimitsOf(t).Connections(maxConnections)}
	if path, ok := strings.CutPrefix(o.URL, "sqlite:"); ok {
		c.db, c.sqlite = openSQLite(t, path), true
	} else {
		u, err := url.Parse(o.URL)
		if err != nil || u.Host == "" && u.RawQuery == "" {
			t.Wrong("url", "expected postgres://USER@HOST[:PORT]/DATABASE, "+
				"mysql://USER@HOST[:PORT]/DATABASE or sqlite:PATH")
			return nil
		}
		if _, given := u.User.Password(); given {
			t.Wrong("url", "expected no password in the URL: use password_file")
		}
		password := t.Secret("password")
		switch u.Scheme {
		case "postgres", "postgresql":
			c.postgres = true
			c.db = openPostgres(t, &o, password)
		case "mysql", "mariadb":
			c.db = openMySQL(t, u, password, o.For(t, u, o.Encrypted))
		default:
			t.Wrong("url", "expected postgres://, mysql:// or sqlite:, not %s://", u.Scheme)
		}
	}
	if c.db == nil {
		return nil
	}
	c.db.SetMaxOpenConns(c.connections)
	c.db.SetMaxIdleConns(c.connections)
	c.db.SetConnMaxLifetime(maxLifetime)
	c.db.SetConnMaxIdleTime(maxIdle)
	return c
}

// withoutFiles are the settings of PostgreSQL that a confined connector may have.
var withoutFiles = []string{"host", "port", "user", "database", "sslmode"}

// onlyMode finds the URLs in which the driver sees the same host and port as operators do.
var onlyMode = lazyregexp.New(`^[^?#]*(\?(sslmode=[a-z-]+)?)?$`)

func openPostgres(t sink.Table, o *options, password string) *sql.DB {
	var parse pgx.ParseConfigOptions
	expected := "expected a URL for PostgreSQL"
	if t.Reach().Confined { // the driver decides, because it reads a URL otherwise than net/url
		parse.ConnStringAllowedKeys = withoutFiles
		expected += ", with no parameter but sslmode"
	}
	cfg, err := pgx.ParseConfigWithOptions(o.URL, parse)
	if err != nil || t.Reach().Confined && !onlyMode.MatchString(o.URL) {
		t.Wrong("url", "%s", expected)
		return nil
	}
	if t.Reach().Confined {
		forgetEnvironment(&cfg.Config)
	} else {
		sqldriver.KeepCertificate(cfg, o.URL)
	}
	if password != "" {
		cfg.Password = password
	}
	if config := o.For(t, new(url.URL), o.Encrypted); config != nil { // sslmode is the driver's
		named := func(host string) *tls.Config {
			c := config.Clone()
			c.ServerName = host
			return c
		}
		cfg.TLSConfig = named(cfg.Host)
		for _, way := range cfg.Fallbacks {
			way.TLSConfig = named(way.Host)
		}
	}
	if cfg.ValidateConnect == nil && slices.ContainsFunc(cfg.Fallbacks,
		func(f *pgconn.FallbackConfig) bool { return f.Host != cfg.Host || f.Port != cfg.Port }) {
		cfg.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite // the primary
	}
	cfg.DialFunc = sink.NewDialer(t).DialContext
	cfg.LookupFunc = func(_ context.Context, host string) ([]string, error) {
		return []string{host}, nil // the dialer needs the name
	}
	limits := sink.LimitsOf(t)
	return sqldriver.Postgres(cfg, limits.Response, limits.Iterations)
}

// forgetEnvironment removes the secrets that the driver finds in the environment and in the home
// folder.
func forgetEnvironment(cfg *pgconn.Config) {
	cfg.Password = ""
	clear(cfg.RuntimeParams)
	for _, way := range append(cfg.Fallbacks, &pgconn.FallbackConfig{TLSConfig: cfg.TLSConfig}) {
		if way.TLSConfig != nil {
			// With nil instead of an empty list, the driver would read the files at each handshake.
			way.TLSConfig.Certificates = []tls.Certificate{}
			way.TLSConfig.GetClientCertificate = nil
		}
	}
}

func openMySQL(t sink.Table, u *url.URL, password string, config *tls.Config) *sql.DB {
	limits, query := sink.LimitsOf(t), u.Query()
	if limits.OfTenant {
		query.Del("compress") // the lengths within compressed packets are not checked
	}
	cfg := mysqlConfig(query)
	cfg.User, cfg.Passwd, cfg.DBName = u.User.Username(), password, strings.TrimPrefix(u.Path, "/")
	cfg.Net, cfg.Addr, cfg.TLS = "tcp", u.Host, config
	cfg.Logger = mysql.Logger(quiet{})
	cfg.DialFunc = sink.NewDialer(t)
	if socket := u.Query().Get("socket"); socket != "" {
		if t.Reach().Confined {
			t.Wrong("url", sink.NoFiles)
		}
		cfg.Net, cfg.Addr = "unix", socket
	} else if u.Port() == "" {
		cfg.Addr = net.JoinHostPort(u.Hostname(), "3306")
	}
	db, err := sqldriver.MySQL(cfg, limits.Response)
	if err != nil {
		t.Wrong("url", "expected mysql://USER@HOST[:PORT]/DATABASE")
		return nil
	}
	return db
}

// harmless are the parameters of the MySQL driver that a URL may set. The others would open files,
// weaken the login, run SQL, change how texts are read, or are only about results.
var harmless = []string{
	"timeout", "readTimeout", "writeTimeout", "maxAllowedPacket", "compress",
	"connectionAttributes",
}

// mysqlConfig returns the configuration for the parameters of a URL. Releases have accepted any
// parameter, so one that cannot be used is no mistake.
func mysqlConfig(query url.Values) *mysql.Config {
	// Ask the server for its limit: it would end the connection at a larger packet.
	dsn, cfg := "/?maxAllowedPacket=0", mysql.NewConfig()
	cfg.MaxAllowedPacket = 0
	for _, name := range harmless {
		with := dsn + "&" + name + "=" + url.QueryEscape(query.Get(name))
		if c, err := mysql.ParseDSN(with); err == nil {
			dsn, cfg = with, c
		}
	}
	return cfg
}

// quiet discards the log of the MySQL driver, which also returns its errors.
type quiet struct{}

func (quiet) Print(...any) {}

// Close implements sink.Connector.
func (c *connector) Close() { _ = c.db.Close() }

type action struct {
	*connector
	text   string
	values *lang.Template
	most   int
	// which parameters PostgreSQL takes as bytea; nil: not known
	binary atomic.Pointer[[]bool]
}

// Action implements sink.Connector.
func (c *connector) Action(t sink.Table) sink.Action {
	o := struct {
		Statement string `toml:"statement"`
		Batch     int    `toml:"batch"`
	}{Batch: 500}
	if !t.Decode(&o) {
		return nil
	}
	a := &action{connector: c, most: o.Batch}
	if o.Batch < 1 || o.Batch > maxBatch {
		t.Wrong("batch", "expected a number from 1 to %d", maxBatch)
	}
	if strings.TrimSpace(o.Statement) == "" {
		t.Wrong("statement", "expected a statement such as "+
			"'INSERT INTO temperatures (client, temp) VALUES (${clientid}, ${temp})'")
		return nil
	}
	if a.values = t.Template("statement", o.Statement); a.values == nil {
		return nil
	}
	if a.values.HasRaw() {
		t.Wrong("statement", "expected no raw(): the placeholders are parameters")
	}
	var err error
	if a.text, err = parameters(a.values.Texts(), c.postgres); err != nil {
		t.Wrong("statement", "%v", err)
	}
	return a
}

const maxBatch = 10_000

// Most implements sink.Action.
func (a *action) Most() int { return a.most }

// Make implements sink.Action. A record has the values of the parameters.
func (a *action) Make(_ *lang.Message, o lang.Output) (sink.Record, error) {
	var all []any
	err := a.values.Values(o, func(v value.Value) error {
		p, err := a.parameter(v)
		all = append(all, p)
		return err
	})
	return all, err
}

// parameter returns a value as the driver wants it. PostgreSQL reads texts as what the statement
// needs, such as a number or a time.
func (a *action) parameter(v value.Value) (any, error) {
	switch v.Kind() {
	case value.Undefined, value.Null:
		return nil, nil
	case value.Text:
		if a.sqlite && (!utf8.ValidString(v.Text()) || strings.Contains(v.Text(), "\x00")) {
			return []byte(v.Text()), nil // a BLOB
		}
		return strings.Clone(v.Text()), nil
	case value.Bool:
		if !a.postgres {
			return v.Bool(), nil
		}
	case value.Int:
		if !a.postgres {
			return v.Int(), nil
		}
	case value.Float:
		if !a.postgres && !v.IsBig() { // only a text keeps all digits
			return v.Float(), nil
		}
	default: // arrays and objects are JSON
	}
	text, err := v.AppendJSON(nil)
	return string(text), err
}

// Send implements sink.Action.
func (a *action) Send(ctx context.Context, all []sink.Record) error {
	conn, err := a.db.Conn(ctx)
	if err != nil {
		return err
	}
	err = a.send(ctx, conn, all)
	_ = conn.Close() // it goes back to the pool
	if _, each := errors.AsType[sink.Results](err); err != nil && !each && !sink.IsPermanent(err) {
		// After a failover the connections lead to a server that is read-only, or to none.
		a.db.SetMaxIdleConns(0)
		a.db.SetMaxIdleConns(a.connections)
		a.binary.Store(nil)
	}
	return err
}

func (a *action) send(ctx context.Context, conn *sql.Conn, all []sink.Record) error {
	if !a.postgres {
		return a.transact(ctx, conn, all)
	}
	return sqldriver.WithPgx(conn, func(c *pgx.Conn) error { return a.pipeline(ctx, c, all) })
}

func (a *action) transact(ctx context.Context, conn *sql.Conn, all []sink.Record) error {
	tx, err := conn.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	defer tx.Rollback() //nolint:errcheck // after Commit it does nothing
	s, err := tx.PrepareContext(ctx, a.text)
	if err != nil {
		return err // somebody may make the table
	}
	defer s.Close() // the transaction tells of errors
	results := make(sink.Results, len(all))
	for i, r := range all {
		_, err := s.ExecContext(ctx, r.([]any)...)
		results[i] = classify(err)
		// MySQL undoes only the statement, and with MyISAM it could not undo those before it.
		if err != nil && (a.sqlite || !sink.IsPermanent(results[i]) || endsConnection(err)) {
			return results[i]
		}
	}
	if err := tx.Commit(); err != nil {
		return classify(err) // a constraint may be deferred
	}
	return results.Err()
}
