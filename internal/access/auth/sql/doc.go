// Package sql is the auth.Backend that reads users from a database: PostgreSQL, MySQL, MariaDB or
// SQLite.
//
// The operator writes a query that returns the hash of a user's password and attributes of the
// user. The backend checks the password against the hash. User name, client identifier and address
// are sent as parameters, never as part of the query.
//
// The backend writes nothing and creates no tables. It connects when the first client logs in, so
// the broker can start while the database is down. All goroutines belong to database/sql and the
// drivers; Close ends them.
//
//	b, err := sql.New(sql.Options{
//		URL:   "sqlite:/var/lib/unio/users.db",
//		Query: "SELECT hash, groups FROM users WHERE name = %u", Gate: gate,
//	})
package sql
