package goauth

import (
	"net"
	"strconv"
	"strings"
)

func (c *converter) http(asked checks) backend {
	return c.service("http", "http", asked)
}

// service converts the options of an HTTP service. They begin with prefix, except those for the
// method and the timeout, which begin with requestPrefix.
func (c *converter) service(prefix, requestPrefix string, asked checks) backend {
	b := backend{link: "http", lines: c.requestLines(prefix, requestPrefix)}
	host, port := c.need(prefix+"_host"), c.need(prefix+"_port")
	if _, _, err := net.SplitHostPort(host); err != nil {
		host = net.JoinHostPort(strings.Trim(host, "[]"), port)
	}
	base := "http://" + host
	verifies := c.isTrue(prefix + "_verify_peer")
	if c.isTrue(prefix + "_with_tls") {
		base = "https://" + host
		if !verifies {
			b.lines = append(b.lines, Line{Option: "auth_http_insecure", Value: "true"})
			c.note(prefix+"_with_tls", "the certificate is not verified, as with go-auth; replace "+
				"auth_http_insecure by auth_http_cafile")
		}
	}
	if asked.user {
		b.login = []Line{{Option: "auth_http_url", Value: base + c.need(prefix+"_getuser_uri")}}
	}
	if asked.acl {
		option := prefix + "_aclcheck_uri"
		b.rights = []Line{{Option: "auth_http_acl_url", Value: base + c.need(option)}}
		c.note(option, "Unio asks about reading (acc 1) once for the filter of a subscription, not "+
			"for each message. So the service must allow the filter itself, and a topic that it "+
			"denies within an allowed filter is delivered: deny such topics in a rules_file")
	}
	if option := prefix + "_superuser_uri"; asked.superuser && c.has(option) {
		if !asked.acl {
			c.fail(prefix+"_register", "Unio asks a service about superusers only if it asks it "+
				"about ACLs, too")
		}
		b.rights = append(b.rights,
			Line{Option: "auth_http_superuser_url", Value: base + c.take(option)})
	}
	return b
}

// requestLines returns the options for the form of requests and responses. go-auth uses the default
// for each value that it does not know.
func (c *converter) requestLines(prefix, requestPrefix string) []Line {
	reply, format, method := "status", "json", "post"
	if mode := c.take(prefix + "_response_mode"); mode == "json" || mode == "text" {
		reply = mode
	}
	if c.take(prefix+"_params_mode") == "form" {
		format = "form"
	}
	if given := c.take(requestPrefix + "_method"); given == "GET" || given == "PUT" {
		method = strings.ToLower(given)
	}
	if prefix == "http" && format == "form" { // This backend posts every form.
		if method == "get" {
			c.fail("http_method", "go-auth sends no form with GET, so nobody can log in")
		}
		method = "post"
	}
	lines := []Line{
		{Option: "auth_http_reply", Value: "go-auth-" + reply},
		{Option: "auth_http_format", Value: format},
		{Option: "auth_http_method", Value: method},
		{Option: "auth_timeout", Value: strconv.Itoa(c.seconds(requestPrefix+"_timeout", 5, 1, 60))},
	}
	if agent := c.take(prefix + "_user_agent"); agent != "" {
		lines = append(lines, c.secret("auth_http_header_file", "User-Agent: "+agent))
	}
	return lines
}
