package learn

import (
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
)

// generatedPrefixes begin the client ids that the broker and common clients make up for each
// connection. A rule that named one such id would deny the same program at its next start.
var generatedPrefixes = []string{
	"auto-", "mosq-", "mqttjs_", "paho", "nodered_", "nodered", "mqtt-explorer-", "mqttx_",
}

// minGenerated is how many characters follow the prefix of a generated id, at least.
const minGenerated = 8

// generatedPrefix returns the fixed beginning of a generated client id, or "" for any other id.
func generatedPrefix(id string) string {
	isOther := func(r rune) bool {
		return (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && r != '-'
	}
	for _, prefix := range generatedPrefixes {
		rest, found := strings.CutPrefix(id, prefix)
		if found && len(rest) >= minGenerated && !strings.ContainsFunc(rest, isOther) &&
			looksRandom(rest) {
			return prefix
		}
	}
	return ""
}

// looksRandom tells "3fa85f64" and "Xk3bTq9ZmW" from a chosen name such as "-kitchen-2".
func looksRandom(text string) bool {
	isHexadecimal := strings.Trim(text, "0123456789abcdefABCDEF-") == ""
	hasUpperCase := strings.ToLower(text) != text
	return isHexadecimal || len(text) >= 2*minGenerated && hasUpperCase &&
		!strings.Contains(text, "-")
}

func identityOf(c *broker.Client) Identity {
	who := Identity{Name: c.Username}
	if c.Tenant != nil {
		who.Tenant, who.TenantID = c.Tenant.Name, c.Tenant.ID
	}
	if c.HasUsername {
		return who
	}
	who.Anonymous, who.Name = true, c.ID
	if prefix := generatedPrefix(c.ID); prefix != "" {
		who.Name, who.Prefix = prefix, true
	}
	return who
}

// maxName is the length in bytes of the longest name or topic that is recorded.
const maxName = 4096

// isRecordable reports whether a rules file can contain a name, and whether it is short enough.
func isRecordable(name string) bool {
	return len(name) <= maxName && utf8.ValidString(name) && !strings.Contains(name, "\x00")
}

// partyOf returns who is charged for what is kept of a client. Names that nobody has checked cost
// nothing to make up, so the address counts for them.
func partyOf(who *Identity, facts *Connection) string {
	switch {
	case who.Tenant != "":
		return "tenant " + who.Tenant
	case facts.LoggedIn && !who.Anonymous:
		return "user " + who.Name
	case facts.Address.Is6():
		network, _ := facts.Address.Prefix(64) // An IPv6 address has that many bits.
		return network.String()
	}
	return facts.Address.String()
}

// ownTopic returns a topic as rules see it: without the prefix of the client's tenant.
func ownTopic(q *broker.Access) []byte {
	if q.Client.Tenant == nil {
		return q.Topic
	}
	_, rest := broker.SplitTenant(q.Topic)
	return rest
}
