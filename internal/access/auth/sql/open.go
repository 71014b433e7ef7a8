package sql

import (
	"database/sql"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5"
	"github.com/ncruces/go-sqlite3"
	"github.com/ncruces/go-sqlite3/driver"

	"github.com/uniomq/unio/internal/lib/files"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/limits/readlimit"
	"github.com/uniomq/unio/internal/lib/sqldriver"
	"github.com/uniomq/unio/internal/transport/certs"
)

// Connections are closed after these times. The backend then finds a database that has a new
// address, and idle connections do not stay open.
const (
	maxLifetime = 30 * time.Minute
	maxIdle     = 5 * time.Minute
)

// defaultConnections is the default maximum number of connections.
const defaultConnections = 4

var errURL = errors.New("expected postgres://USER@HOST[:PORT]/DATABASE, mysql://USER@HOST[:PORT]/DATABASE or sqlite:PATH")

// open returns a database without connecting to it. numbered reports whether its parameters are
// numbered ($1, $2) instead of question marks.
func open(o *Options) (db *sql.DB, numbered bool, err error) {
	text, password := o.URL, o.Password
	if path, ok := strings.CutPrefix(text, "sqlite:"); ok {
		db, err = openSQLite(strings.TrimPrefix(path, "//"), o.doubleQuotedStrings)
		return db, false, err
	}
	u, err := url.Parse(text)
	if err != nil || u.Opaque != "" {
		return nil, false, errURL
	}
	if _, given := u.User.Password(); given {
		return nil, false, errors.New("expected no password in auth_sql_url: its place is a file of its own, auth_sql_password_file")
	}
	switch u.Scheme {
	case "postgres", "postgresql":
		for _, path := range Files(text) { // pgx reads them whole
			if err := files.Check(path, files.MaxText); errors.Is(err, files.ErrRefused) {
				return nil, false, err
			}
		}
		cfg, err := pgx.ParseConfig(text)
		if err != nil {
			return nil, false, fmt.Errorf("expected a URL for PostgreSQL: %w", err)
		}
		if password != "" {
			cfg.Password = password
		}
		sqldriver.KeepCertificate(cfg, text)
		return sqldriver.Postgres(cfg, readlimit.Default, readlimit.MaxIterations), true, nil
	case "mysql", "mariadb":
		db, err = openMySQL(u, password)
		return db, false, err
	}
	return nil, false, errURL
}

// parameter finds the names of the parameters of a URL. For pgx, as for libpq, # is not special.
var parameter = lazyregexp.New(`[?&]([^?&=]*)=`)

// Files returns the files that the parameters of a URL for PostgreSQL name.
func Files(text string) (paths []string) {
	const maxPath = 3 * 4096 // with each byte escaped
	decode := func(s string) string {
		s, _ = url.PathUnescape(strings.Trim(s, " ")) // pgx refuses what this refuses
		return s
	}
	for _, at := range parameter.FindAllStringSubmatchIndex(text, -1) {
		switch decode(text[at[2]:at[3]]) {
		case "passfile", "servicefile", "sslcert", "sslkey", "sslrootcert":
			value, _, _ := strings.Cut(text[at[1]:min(at[1]+maxPath, len(text))], "&")
			paths = append(paths, decode(value))
		}
	}
	return paths
}

func openMySQL(u *url.URL, password string) (*sql.DB, error) {
	cfg := mysql.NewConfig()
	cfg.User, cfg.Passwd, cfg.DBName = u.User.Username(), password, strings.TrimPrefix(u.Path, "/")
	cfg.Net, cfg.Addr = "tcp", u.Host
	cfg.Logger = mysql.Logger(quiet{})
	if u.Port() == "" {
		cfg.Addr = net.JoinHostPort(u.Hostname(), "3306")
	}
	for name, values := range u.Query() {
		switch name {
		case "socket":
			cfg.Net, cfg.Addr = "unix", values[0]
		case "tls":
			switch values[0] {
			case "true":
				cfg.TLS = certs.ForHost(u.Hostname())
			case "false":
			default:
				return nil, errors.New("expected tls=true or tls=false in auth_sql_url")
			}
		default:
			return nil, fmt.Errorf("expected tls or socket in auth_sql_url, not %q", name)
		}
	}
	db, err := sqldriver.MySQL(cfg, readlimit.Default)
	if err != nil {
		return nil, errURL
	}
	return db, nil
}

// quiet discards the log of the MySQL driver, which also returns its errors.
type quiet struct{}

func (quiet) Print(...any) {}

// openSQLite opens an existing file for reading only.
func openSQLite(path string, doubleQuotedStrings bool) (*sql.DB, error) {
	if path == "" {
		return nil, errURL
	}
	name := (&url.URL{Scheme: "file", Opaque: (&url.URL{Path: path}).EscapedPath()}).String()
	configure := func(c *sqlite3.Conn) error {
		_, err := c.Config(sqlite3.DBCONFIG_DQS_DML, doubleQuotedStrings)
		return err
	}
	return driver.Open(name+"?mode=ro&_pragma=busy_timeout(2000)&_pragma=query_only(1)", configure)
}
