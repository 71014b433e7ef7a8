// Package goauth converts the options of the plugin mosquitto-go-auth to those of Unio.
package goauth

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/uniomq/unio/internal/lib/sqltext"
)

// A Line is an option of Unio.
type Line struct {
	Option, Value string
	Secret        bool // the option names a file, which must have Value
}

type converter struct {
	options map[string]string // those that are not used yet
	lines   []Line
	noSuper bool
	err     error
}

// harmless are options that do not change who may do what.
var harmless = regexp.MustCompile(`^(log_|cache|retry_count$|exhaust_backend_first$|prefixes$|` +
	`strip_prefix$)|hasher|_(jitter_seconds|connect_tries|max_life_time|user_agent|` +
	`verify_peer|allow_native_passwords|salt_encoding)$`)

// Convert returns the lines for options without the prefix auth_opt_. It converts all or nothing.
func Convert(options map[string]string) ([]Line, error) {
	c := &converter{options: maps.Clone(options)}
	c.noSuper = c.take("disable_superuser") == "true"
	backends := map[string]func(){
		"files": c.files, "postgres": c.postgres, "mysql": c.mysql, "sqlite": c.sqlite,
		"redis": c.redis, "http": c.http,
	}
	for name := range strings.FieldsSeq(strings.ReplaceAll(c.need("backends"), ",", " ")) {
		if backends[name] == nil {
			return nil, fmt.Errorf("its backend %s has no direct counterpart", name)
		}
		backends[name]()
	}
	c.add("auth_cache_time", c.take("auth_cache_seconds"))
	c.add("auth_acl_refresh", strings.TrimLeft(c.take("acl_cache_seconds"), "0"))
	for _, name := range slices.Sorted(maps.Keys(c.options)) {
		if v := c.options[name]; v == "utf-8" || v != "false" && !harmless.MatchString(name) {
			c.fail("auth_opt_%s is unused, or has no counterpart", name)
		}
	}
	if len(c.lines) == 0 {
		c.fail("it has no backend")
	}
	return c.lines, c.err
}

func (c *converter) fail(format string, args ...any) {
	c.err = cmp.Or(c.err, fmt.Errorf(format, args...))
}

func (c *converter) take(name string) string {
	defer delete(c.options, name)
	return c.options[name]
}

func (c *converter) need(name string) string {
	if c.options[name] == "" {
		c.fail("auth_opt_%s is missing in the plugin's file", name)
	}
	return c.take(name)
}

func (c *converter) add(option, value string) {
	if slices.ContainsFunc(c.lines, func(l Line) bool { return l.Option == option }) {
		c.fail("a listener can have only one %s", option)
	}
	if value != "" {
		c.lines = append(c.lines, Line{option, value, strings.HasSuffix(option, "_password_file")})
	}
}

func (c *converter) address(prefix, port string) string {
	return net.JoinHostPort(cmp.Or(c.take(prefix+"_host"), "localhost"),
		cmp.Or(c.take(prefix+"_port"), port))
}

func (c *converter) files() {
	c.add("password_file", cmp.Or(c.take("files_password_path"), c.take("password_path")))
	c.add("acl_file", cmp.Or(c.take("files_acl_path"), c.take("acl_path")))
}

func (c *converter) postgres() {
	query := url.Values{"sslmode": {"verify-full"}} // the default since go-auth 2.0
	for _, name := range []string{"sslmode", "sslcert", "sslkey", "sslrootcert"} {
		if v := c.take("pg_" + name); v != "" {
			query.Set(name, v)
		}
	}
	c.database("postgres", "pg", "5432", query)
}

func (c *converter) mysql() {
	query := url.Values{}
	if socket := c.take("mysql_socket"); c.take("mysql_protocol") == "unix" {
		query.Set("socket", socket)
	}
	if mode := c.take("mysql_sslmode"); mode != "" && mode != "false" && mode != "disable" {
		query.Set("tls", "true")
	}
	c.database("mysql", "mysql", "3306", query)
}

func (c *converter) database(scheme, prefix, port string, query url.Values) {
	c.add("auth_sql_url", (&url.URL{
		Scheme: scheme, User: url.User(c.need(prefix + "_user")), Host: c.address(prefix, port),
		Path: "/" + c.need(prefix+"_dbname"), RawQuery: query.Encode(),
	}).String())
	c.add("auth_sql_password_file", c.take(prefix+"_password"))
	c.queries(prefix)
}

func (c *converter) sqlite() {
	c.add("auth_sql_url", "sqlite:"+c.need("sqlite_source"))
	c.queries("sqlite")
}

func (c *converter) queries(prefix string) {
	c.add("auth_sql_query", query(prefix, c.need(prefix+"_userquery")))
	rules, super := c.take(prefix+"_aclquery"), c.take(prefix+"_superquery")
	c.add("auth_sql_acl_query", query(prefix, rules))
	if rules != "" && !c.noSuper {
		c.add("auth_sql_superuser_query", query(prefix, super))
	}
}

// query replaces the two parameters of a query: the user name and the access.
func query(prefix, text string) string {
	next := []string{"%u", "%r"}
	return sqltext.Rewrite(text, func(rest string) (n int, by string) {
		switch {
		case strings.HasPrefix(rest, "$1"), strings.HasPrefix(rest, "?1"):
			return 2, "%u"
		case strings.HasPrefix(rest, "$2"), strings.HasPrefix(rest, "?2"):
			return 2, "%r"
		case rest[0] == '?' && prefix != "pg" && len(next) > 0:
			by, next = next[0], next[1:]
			return 1, by
		}
		return 0, ""
	})
}

func (c *converter) redis() {
	if c.noSuper {
		c.fail("superusers in Redis cannot be disabled")
	}
	// Its manual names database 2 as the default, but its source has 1.
	c.add("auth_redis_url",
		"redis://"+c.address("redis", "6379")+"/"+cmp.Or(c.take("redis_db"), "1"))
	c.add("auth_redis_password_file", c.take("redis_password"))
	c.add("auth_redis_layout", "go-auth")
}

func (c *converter) http() {
	base := "http://"
	if c.take("http_with_tls") == "true" {
		base = "https://"
	}
	base += net.JoinHostPort(c.need("http_host"), c.need("http_port"))
	c.add("auth_http_url", base+c.need("http_getuser_uri"))
	c.add("auth_http_acl_url", base+c.need("http_aclcheck_uri"))
	if path := c.take("http_superuser_uri"); path != "" && !c.noSuper {
		c.add("auth_http_superuser_url", base+path)
	}
	c.add("auth_http_reply", "go-auth-"+cmp.Or(c.take("http_response_mode"), "status"))
	c.add("auth_http_format", c.take("http_params_mode"))
	c.add("auth_timeout", c.take("http_timeout"))
	if !strings.EqualFold(cmp.Or(c.take("http_method"), "POST"), "POST") {
		c.fail("only auth_opt_http_method POST has a counterpart")
	}
}
