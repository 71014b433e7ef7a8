package goauth

import (
	"cmp"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/lazyregexp"
)

// postgresAt reads the options of a PostgreSQL server that begin with prefix.
func (c *converter) postgresAt(prefix string) database {
	mode := c.take(prefix + "_sslmode")
	if !slices.Contains([]string{"disable", "require", "verify-ca", "verify-full"}, mode) {
		mode = "verify-full"
		c.note(prefix+"_sslmode", "PostgreSQL needs TLS with a valid certificate, as with go-auth "+
			"2.0 and later; after an older one, set sslmode=disable in the URL")
	}
	c.need(prefix + "_user")
	c.need(prefix + "_dbname")
	query := url.Values{"sslmode": {mode}}
	value := func(name string) string { return c.postgresValue(prefix+"_"+name, query) }
	user, password, name := value("user"), value("password"), value("dbname")
	host, port := cmp.Or(value("host"), "localhost"), cmp.Or(value("port"), "5432")
	for _, file := range []string{"sslrootcert", "sslkey", "sslcert"} {
		if path := value(file); path != "" {
			query.Set(file, path)
		}
	}
	u := url.URL{Scheme: "postgres", User: url.User(user), Path: "/" + name}
	if strings.HasPrefix(host, "/") { // the folder of a socket
		query.Set("host", host)
		query.Set("port", port)
	} else {
		u.Host = net.JoinHostPort(host, port)
	}
	u.RawQuery = strings.ReplaceAll(query.Encode(), "+", "%20") // For libpq, + is no space.
	return database{"pg", u.String(), password}
}

const (
	quotedValue = `'(?:[^'\\]|\\.)*'`
	settingForm = `\s+(\w+)\s*=\s*(` + quotedValue + `|\S*)`
)

var (
	postgresSetting  = lazyregexp.New(settingForm)
	valueAndSettings = lazyregexp.New(
		`(?s)^(` + quotedValue + `|.*?)((?:` + settingForm + `)*)$`)
	backslashEscape = lazyregexp.New(`\\(.)`)
)

// portableSettings mean the same in go-auth's connection string and in Unio's URL.
var portableSettings = []string{
	"search_path", "options", "application_name", "connect_timeout", "statement_timeout",
	"timezone",
}

// postgresValue returns the value of an option, and adds the settings that follow it to query.
// go-auth puts the option into a connection string as it is, where spaces, quotes and backslashes
// are syntax.
func (c *converter) postgresValue(option string, query url.Values) string {
	parts := valueAndSettings.FindStringSubmatch(c.take(option))
	for _, setting := range postgresSetting.FindAllStringSubmatch(parts[2], -1) {
		if !slices.Contains(portableSettings, setting[1]) {
			c.fail(option, "expected only these settings after the value: %s",
				strings.Join(portableSettings, ", "))
			break
		}
		query.Set(setting[1], unquotePostgres(setting[2]))
	}
	return unquotePostgres(parts[1])
}

func unquotePostgres(value string) string {
	if len(value) > 1 && value[0] == '\'' {
		value = strings.TrimSuffix(value[1:], "'")
	}
	return backslashEscape.ReplaceAllString(value, "$1")
}
