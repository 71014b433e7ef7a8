package acl

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/uniomq/unio/broker"
)

// A condition is one condition of a rule: KEY=VALUE or KEY!=VALUE. If there are several values, one
// of them has to match.
type condition struct {
	key    *key
	name   string // the name of the attribute, for attribute.NAME
	negate bool
	text   string // as it is written in the file

	// The values. The kind of the key decides which field is used.
	globs    []*glob
	pattern  *regexp.Regexp // instead of globs, in a Grant
	prefixes []netip.Prefix
	ranges   []span
	on       bool
}

// A span is a range of numbers from low to high, both included.
type span struct{ low, high int }

// truth is the result of a condition.
type truth uint8

const (
	no truth = iota
	yes
	unknown // the client is not connected, and only a part of its data was stored
)

// met reports whether a condition of the rule is met. For the stored messages of a client that is
// no longer connected, some data of the client is unknown. An unknown condition counts as met in a
// rule that allows, and as not met in a rule that denies. Otherwise every rule about addresses
// would remove the retained messages and the will of such a client.
func (c *condition) met(r *Rule, f *facts, q *broker.Access) bool {
	t := c.test(f, q)
	if t == unknown {
		return r.Allow
	}
	return t == yes
}

// test evaluates the condition. q is nil for a condition on the client.
func (c *condition) test(f *facts, q *broker.Access) truth {
	var holds, known bool
	if c.key.perRequest {
		holds, known = c.testRequest(f, q), !q.Source || c.key.id != keyDup
	} else {
		holds, known = c.testClient(f)
	}
	switch {
	case !known:
		return unknown
	case holds != c.negate:
		return yes
	}
	return no
}

// testClient evaluates a condition on the client. known is false if the client's data is not known
// any more.
func (c *condition) testClient(f *facts) (holds, known bool) {
	cl := f.client
	switch c.key.id {
	case keyUser:
		return cl.HasUsername && c.matches(f, cl.Username), true
	case keyAnonymous:
		return cl.HasUsername != c.on, true
	case keyClient:
		return c.matches(f, cl.ID), true
	case keyTenant:
		return cl.Tenant != nil && c.matches(f, cl.Tenant.Name), true
	case keyListener:
		return c.matches(f, cl.Listener), true
	case keyGroup:
		holds = c.matchesAny(f, f.groups)
		return holds, holds || !cl.Partial
	case keyRole:
		holds = c.matchesAny(f, cl.Attributes[broker.AttributeRole])
	case keyAttribute:
		holds = c.matchesAny(f, cl.Attributes[c.name])
	case keyAddress:
		holds = slices.ContainsFunc(c.prefixes, func(p netip.Prefix) bool {
			return p.Contains(f.addr)
		})
	case keyPort:
		holds = f.port != 0 && c.inRange(f.port)
	case keyCleanStart:
		holds = cl.CleanStart == c.on
	case keyHasWill:
		holds = cl.HasWill == c.on
	case keyVersion:
		holds = c.matches(f, cl.Version.String())
	default:
		holds = c.testTransport(f)
	}
	return holds, !cl.Partial
}

// testTransport evaluates a condition on the connection below MQTT, such as TLS.
func (c *condition) testTransport(f *facts) bool {
	t := f.client.Transport
	if c.key.id == keyTLS {
		return (t != nil && t.TLS != "") == c.on
	}
	if t == nil {
		return false
	}
	switch c.key.id {
	case keyCN:
		return t.CommonName != "" && c.matches(f, t.CommonName)
	case keySubject:
		return t.Subject != "" && c.matches(f, t.Subject)
	case keySAN:
		return c.matchesAny(f, t.Names)
	case keyFingerprint:
		return t.Fingerprint != "" && c.matches(f, plainHex(t.Fingerprint))
	case keyPSK:
		return t.PSKIdentity != "" && c.matches(f, t.PSKIdentity)
	default:
		return false
	}
}

// testRequest evaluates a condition on the single request.
func (c *condition) testRequest(f *facts, q *broker.Access) bool {
	switch c.key.id {
	case keyQoS:
		return c.inRange(int(q.QoS))
	case keyRetain:
		return q.Retain == c.on
	case keyDup:
		return q.Dup == c.on
	case keyShared:
		return (q.Share != "") == c.on
	case keyShare:
		return q.Share != "" && c.matches(f, q.Share)
	case keySize:
		return c.inRange(q.Size)
	default:
		return false
	}
}

func (c *condition) matches(f *facts, s string) bool {
	if c.pattern != nil {
		return c.pattern.MatchString(s)
	}
	for _, g := range c.globs {
		if g.match(f, s) {
			return true
		}
	}
	return false
}

func (c *condition) matchesAny(f *facts, values []string) bool {
	for _, v := range values {
		if c.matches(f, v) {
			return true
		}
	}
	return false
}

func (c *condition) inRange(n int) bool {
	for _, s := range c.ranges {
		if s.low <= n && n <= s.high {
			return true
		}
	}
	return false
}

// plainHex returns a fingerprint without colons and in lower case, for comparisons.
func plainHex(s string) string { return strings.ToLower(strings.ReplaceAll(s, ":", "")) }
