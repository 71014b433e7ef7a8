package sql

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"strings"

	"github.com/ncruces/go-sqlite3"
	sqlite "github.com/ncruces/go-sqlite3/driver"

	"github.com/uniomq/unio/internal/flow/sink"
)

func openSQLite(t sink.Table, path string) *sql.DB {
	path = strings.TrimPrefix(path, "//")
	if path == "" {
		t.Wrong("url", "expected sqlite: and the path of a file")
		return nil
	}
	if t.Reach().Confined {
		t.Wrong("url", sink.NoFiles)
		return nil
	}
	name := (&url.URL{Scheme: "file", Opaque: (&url.URL{Path: path}).EscapedPath()}).String()
	// modeof gives the WAL the mode of the database. SQLite does not read + as a space.
	c, err := new(sqlite.SQLite).OpenConnector(name + "?_pragma=busy_timeout(5000)" +
		"&_pragma=journal_mode(wal)&_pragma=synchronous(full)" +
		"&modeof=" + strings.ReplaceAll(url.QueryEscape(path), "+", "%20"))
	if err != nil {
		t.Wrong("url", "%v", err)
		return nil
	}
	return sql.OpenDB(sqliteFile{c, path})
}

// sqliteFile connects to a database whose files the library would make readable for everybody.
type sqliteFile struct {
	driver.Connector
	path string
}

const fileMode fs.FileMode = 0o640

// Connect implements driver.Connector. A database that exists keeps its mode.
func (s sqliteFile) Connect(ctx context.Context) (driver.Conn, error) {
	f, err := os.OpenFile(s.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, fileMode)
	if err == nil {
		err = f.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	conn, err := s.Connector.Connect(ctx)
	if err != nil {
		return nil, err
	}
	c := conn.(sqlite.Conn).Raw()
	c.Limit(sqlite3.LIMIT_ATTACHED, 0) // statements may come from the API
	// the first read makes the index of the WAL, for which modeof does not count
	if err := c.Exec("PRAGMA schema_version"); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	if info, err := os.Stat(s.path); err == nil {
		_ = os.Chmod(c.Filename("main").String()+"-shm", info.Mode()) // it may be another user's
	}
	return conn, nil
}
