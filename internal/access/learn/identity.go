package learn

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/lib/lazyregexp"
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

var uuidText = lazyregexp.New(`^[0-9a-fA-F]{8}(-?[0-9a-fA-F]{4}){3}-?[0-9a-fA-F]{12}$`)

// isRandomWord reports whether a text is a long run of random letters and digits. Home Assistant's
// ids are a UUID in base 62, which has 22 characters and begins with a digit below 8.
func isRandomWord(text string) bool {
	const homeAssistantLength, minLength = 22, 20
	if len(text) < minLength || strings.ToLower(text) == text || strings.ToUpper(text) == text {
		return false
	}
	changes := 0
	for i := range len(text) {
		if classOf(text[i]) == 0 {
			return false
		}
		if i > 0 && classOf(text[i]) != classOf(text[i-1]) {
			changes++
		}
	}
	return len(text) == homeAssistantLength && text[0] < '8' || 2*changes > len(text)
}

// classOf returns 'a', 'A' or '0' for a lower-case letter, a capital or a digit, and otherwise 0.
func classOf(b byte) byte {
	for _, class := range []string{"az", "AZ", "09"} {
		if class[0] <= b && b <= class[1] {
			return class[0]
		}
	}
	return 0
}

// hasRandomID reports whether a client will probably have another id after its next start, with no
// prefix in common. A UUID that is in its topics is the name of a device.
func (c *Client) hasRandomID() bool {
	if c.Pooled || c.Internal {
		return false
	}
	namesIt := func(q Request) bool { return strings.Contains(q.Topic, c.ID) }
	return isRandomWord(c.ID) ||
		uuidText.MatchString(c.ID) && !slices.ContainsFunc(c.Requests, namesIt)
}

// requestIDTest returns a function that reports whether a level looks like the id of a request,
// and is not the name of a recorded client or user.
func (r Record) requestIDTest() func(level string) bool {
	names := map[string]bool{}
	for i := range r.Clients {
		names[r.Clients[i].ID], names[r.Clients[i].Name] = true, true
	}
	return func(level string) bool {
		// The id may follow a fixed text, as in req-ID or ?$rid=ID.
		afterFirst := level[strings.IndexAny(level, "-_=:")+1:]
		isID := func(text string) bool { return isRandomWord(text) || uuidText.MatchString(text) }
		return (isID(level) || isID(afterFirst)) && !names[level] && !names[afterFirst]
	}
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
