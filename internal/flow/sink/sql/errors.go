package sql

import (
	"errors"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/ncruces/go-sqlite3"

	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// classify marks an error of a statement with values by who can mend it. An error that the database
// has not answered is one of the connection.
func classify(err error) error {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return ofPostgres(e, err)
	}
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return ofMySQL(e, err)
	}
	if e, ok := errors.AsType[*sqlite3.Error](err); ok {
		return ofSQLite(e, err)
	}
	if errors.Is(err, mysql.ErrPktTooLarge) {
		return sink.Permanent(err)
	}
	return err
}

// in reports whether an SQLSTATE is in one of some classes.
func in(state string, classes ...string) bool {
	return slices.ContainsFunc(classes, func(c string) bool { return strings.HasPrefix(state, c) })
}

func ofPostgres(e *pgconn.PgError, err error) error {
	switch {
	case e.Code == "23514" && e.ConstraintName == "" && e.TableName != "", // no partition has it
		e.Routine == "ExecFindPartition",                         // the same before version 13
		e.Code == "42501" && e.Routine == "ExecWithCheckOptions", // row security
		in(e.Code, "42", "3F") && e.Where != "":                  // a value may name the table
		return sink.Doubtful(err)
	// connection, read-only, login, database, schema, conflict, statement or privilege, resources,
	// locks, shutdown, disk, and a sequence at its end
	case in(e.Code, "08", "25", "28", "3D", "3F", "40", "42", "53", "55", "57", "58", "2200H"):
		return err
	// cardinality, data, constraints, CHECK OPTION, RAISE, and too large rows
	case in(e.Code, "21", "22", "23", "44", "P0001", "54000"):
		return sink.Permanent(err)
	}
	return sink.Doubtful(err)
}

const packetTooLarge = 1153

// Errors of MySQL whose class does not tell.
var (
	badValues = []uint16{
		packetTooLarge,
		1265,             // data truncated
		1300, 1366, 3854, // not in the character set, or incorrect for the column
		1369, 3819, // CHECK OPTION, CHECK
		1411, // incorrect for a function
		3140, // invalid JSON
	}
	badServer = []uint16{
		1021, 1114, // the disk or the table is full
		1037, 1041, // out of memory
		1142, 1143, 1146, // no privilege, or no table
		1205,       // a lock was not free in time
		1226,       // a quota of the user
		1290, 1836, // read-only
		1364, // the statement leaves out a column without a default
	}
)

func ofMySQL(e *mysql.MySQLError, err error) error {
	switch state := string(e.SQLState[:]); {
	// cardinality, data, constraints, and SIGNAL
	case slices.Contains(badValues, e.Number), in(state, "21", "22", "23", "45"):
		return sink.Permanent(err)
	// connection, read-only, login, database, deadlock, and interrupted
	case slices.Contains(badServer, e.Number), in(state, "08", "25", "28", "3D", "40", "70"):
		return err
	}
	return sink.Doubtful(err)
}

// endsConnection reports whether MySQL closes the connection after an error about a value.
func endsConnection(err error) bool {
	return errors.Is(err, &mysql.MySQLError{Number: packetTooLarge}) ||
		errors.Is(err, mysql.ErrPktTooLarge)
}

// SQLite has one code for errors of functions and for a schema that has changed.
var (
	badArgument = lazyregexp.New(`error: (malformed JSON|JSON cannot hold|integer overflow)`)
	badSchema   = lazyregexp.New(`error: (no such|table \S+ has)`)
)

func ofSQLite(e *sqlite3.Error, err error) error {
	switch code := e.Code(); {
	case code == sqlite3.CONSTRAINT, code == sqlite3.MISMATCH, code == sqlite3.TOOBIG,
		code == sqlite3.ERROR && badArgument.MatchString(e.Error()):
		return sink.Permanent(err)
	case code == sqlite3.ERROR && !badSchema.MatchString(e.Error()):
		return sink.Doubtful(err)
	}
	return err
}
