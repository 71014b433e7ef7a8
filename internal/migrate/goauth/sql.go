package goauth

import (
	"cmp"
	"net/url"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
	"github.com/uniomq/unio/internal/lib/sqltext"
)

// These ACL queries allow every topic, and none.
const (
	everyTopic = "SELECT '#'"
	noTopic    = "SELECT ''"
)

// A database is an SQL server or file.
type database struct {
	kind          string // pg, mysql or sqlite
	url, password string
}

func (c *converter) postgres(asked checks) backend { return c.sql(c.postgresAt("pg"), asked) }

func (c *converter) mysql(asked checks) backend { return c.sql(c.mysqlAt("mysql"), asked) }

func (c *converter) sqlite(asked checks) backend {
	path, parameters, _ := strings.Cut(strings.TrimPrefix(c.need("sqlite_source"), "file:"), "?")
	if path == "memory" || path == ":memory:" {
		c.fail("sqlite_source", "expected a file: a database in memory has no users")
	}
	if parameters != "" {
		c.note("sqlite_source", "its parameters are left out, because Unio only reads the file")
	}
	return c.sql(database{kind: "sqlite", url: "sqlite:" + path}, asked)
}

// mysqlAt reads the options of a MySQL server that begin with prefix.
func (c *converter) mysqlAt(prefix string) database {
	u := url.URL{
		Scheme: "mysql", User: url.User(c.need(prefix + "_user")), Host: c.address(prefix, "3306"),
		Path: "/" + c.need(prefix+"_dbname"),
	}
	query := url.Values{}
	if c.take(prefix+"_protocol") == "unix" {
		query.Set("socket", c.need(prefix+"_socket"))
	}
	switch mode := c.take(prefix + "_sslmode"); mode {
	case "", "false", "disable":
	case "true":
		query.Set("tls", "true")
	default:
		c.fail(prefix+"_sslmode", "expected true or false, not %s: with TLS, Unio always verifies "+
			"the server by the system's authorities, and has no client certificate", mode)
	}
	u.RawQuery = query.Encode()
	return database{"mysql", u.String(), c.take(prefix + "_password")}
}

// connection returns the options for the connection. Their names begin with prefix.
func (c *converter) connection(db database, prefix string) []Line {
	return []Line{
		{Option: prefix + "_url", Value: db.url}, c.secret(prefix+"_password_file", db.password),
	}
}

func (c *converter) sql(db database, asked checks) backend {
	b := backend{link: "sql", lines: c.connection(db, "auth_sql")}
	if asked.user {
		c.need(db.kind + "_userquery")
		b.login = []Line{
			{Option: "auth_sql_query", Value: c.query(db, db.kind+"_userquery", "%u")},
			{Option: "auth_sql_hash", Value: string(c.hasher(db.kind))},
		}
	}
	if asked.acl && !c.has(db.kind+"_aclquery") {
		b.allowsAll = db.kind + "_aclquery"
	}
	b.rights = c.rightsQueries(db, db.kind, "auth_sql", asked)
	return b
}

// rightsQueries converts the queries for ACLs and superusers. from and to are the prefixes of their
// options in go-auth and in Unio.
func (c *converter) rightsQueries(db database, from, to string, asked checks) []Line {
	var rules, superusers string
	if asked.acl {
		rules = cmp.Or(c.query(db, from+"_aclquery", "%u", "%r"), everyTopic)
	}
	if asked.superuser {
		superusers = c.query(db, from+"_superquery", "%u")
	}
	if rules+superusers == "" {
		return nil
	}
	return []Line{
		{Option: to + "_acl_query", Value: cmp.Or(rules, noTopic)},
		{Option: to + "_superuser_query", Value: superusers},
	}
}

// parameterForms matches a parameter at the beginning of a text, for each kind of database.
var parameterForms = map[string]*lazyregexp.Regexp{
	"pg":     lazyregexp.New(`^\$\d+`),
	"mysql":  lazyregexp.New(`^\?`),
	"sqlite": lazyregexp.New(`^(\?\d*|[$:@]\w+)`),
}

var startsWithWord = lazyregexp.New(`^\w`)

// query replaces the parameters of a query by the placeholders for the values that go-auth passes.
// Text in quotes stays as it is.
func (c *converter) query(db database, option string, placeholders ...string) string {
	numbers := parameterNumbers{kind: db.kind, named: map[string]int{}}
	text := c.take(option)
	// A backslash may escape a quote, so that a # within a string would look like a comment.
	dropsComment := db.kind == "mysql" && !strings.Contains(text, `\`)
	query := sqltext.Rewrite(text, func(rest string) (int, string) {
		if rest[0] == '#' && dropsComment {
			return len(rest), ""
		}
		if rest[0] == '%' && startsWithWord.MatchString(rest[1:]) {
			return 1, "% " // The operator must not look like a placeholder.
		}
		parameter := parameterForms[db.kind].FindString(rest)
		if parameter == "" {
			return 0, ""
		}
		n := numbers.of(parameter)
		if n < 1 || n > len(placeholders) {
			return len(parameter), parameter
		}
		if startsWithWord.MatchString(rest[len(parameter):]) {
			return len(parameter), placeholders[n-1] + " "
		}
		return len(parameter), placeholders[n-1]
	})
	// Only SQLite runs a query that has fewer parameters than it gets values.
	tooFew := numbers.highest < len(placeholders) && db.kind != "sqlite"
	if query != "" && (tooFew || numbers.highest > len(placeholders)) {
		c.fail(option, "expected %d parameters, not %d: this query always fails in go-auth",
			len(placeholders), numbers.highest)
	}
	return query
}

// parameterNumbers numbers the parameters of one query, from 1.
type parameterNumbers struct {
	kind    string
	named   map[string]int
	highest int
}

// of returns the number of the next parameter. For SQLite, $2 is a name like :user, and gets its
// number by its first appearance.
func (p *parameterNumbers) of(parameter string) int {
	var n int
	switch {
	case parameter == "?":
		n = p.highest + 1
	case p.kind == "pg" || parameter[0] == '?':
		n, _ = strconv.Atoi(parameter[1:]) // A number that is too long becomes the largest one.
	default:
		n = cmp.Or(p.named[parameter], p.highest+1)
		p.named[parameter] = n
	}
	p.highest = max(p.highest, n)
	return n
}
