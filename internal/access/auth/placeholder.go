package auth

import (
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/uniomq/unio/broker"
)

// Sets of letters for ParseTemplate. A capital letter stands for a placeholder that has only EMQX's
// form, ${NAME}.
const (
	// ClientLetters are the values that are known before the login, except the password.
	ClientLetters = "ucatPNS"
	// ACLLetters add the attributes, which come from the login.
	ACLLetters = ClientLetters + "A"
	// RequestLetters add the values of a request to publish or subscribe.
	RequestLetters = ACLLetters + "TVXQR"
	// IdentityLetters are the values by which a backend can tell one user from another.
	IdentityLetters = "ucNS"
)

// attributePrefix is the beginning of the name of a placeholder for an attribute.
const attributePrefix = "client_attrs."

// placeholderNames has the letter of each of EMQX's placeholders that Unio has a value for.
var placeholderNames = []struct {
	name   string
	letter byte
}{
	{"username", 'u'},
	{"clientid", 'c'},
	{"password", 'p'},
	{"peerhost", 'a'},
	{"peerport", 'P'},
	{"cert_common_name", 'N'},
	{"cert_subject", 'S'},
	{attributePrefix + "NAME", 'A'},
	{"topic", 'T'},
	{"action", 'V'},
	{"access", 'X'},
	{"qos", 'Q'},
	{"retain", 'R'},
}

// parseNamed returns the part that ${name} stands for.
func parseNamed(name, letters string) (templatePart, error) {
	if name == "$" {
		return templatePart{text: "$"}, nil
	}
	wanted := strings.TrimPrefix(name, ".")
	attribute, isAttribute := strings.CutPrefix(wanted, attributePrefix)
	if isAttribute && attribute != "" {
		wanted = attributePrefix + "NAME"
	}
	var allowed []string
	for _, p := range placeholderNames {
		if strings.IndexByte(letters, p.letter) < 0 {
			continue
		}
		if p.name == wanted {
			return templatePart{letter: p.letter, attribute: attribute}, nil
		}
		allowed = append(allowed, "${"+p.name+"}")
	}
	return templatePart{}, fmt.Errorf(
		"there is no value for ${%.50s} here: expected %s, or ${$} for a dollar sign",
		name, strings.Join(allowed, ", "))
}

// Values are what placeholders stand for.
type Values struct {
	// Access has the Client. Its other fields are set only for a request to publish or subscribe.
	broker.Access
	Password []byte
}

// ValuesOf returns the values of a client. password may be nil.
func ValuesOf(c *broker.Client, password []byte) Values {
	return Values{Access: broker.Access{Client: c}, Password: password}
}

func (v Values) of(p templatePart) string {
	action, access := "publish", "2"
	if v.Action == broker.ActionSubscribe {
		action, access = "subscribe", "1"
	}
	switch p.letter {
	case 'A':
		return strings.Join(v.Client.Attributes[p.attribute], ",")
	case 'T':
		return string(v.Topic)
	case 'V':
		return action
	case 'X':
		return access
	case 'Q':
		return strconv.Itoa(int(v.QoS))
	case 'R':
		return strconv.FormatBool(v.Retain)
	}
	return ValueOf(p.letter, v.Client, v.Password)
}

// ValueOf returns the client's value for a placeholder.
func ValueOf(letter byte, c *broker.Client, password []byte) string {
	switch letter {
	case 'u':
		return c.Username
	case 'c':
		return c.ID
	case 't':
		return c.TenantName()
	case 'a':
		if a := c.IP(); a.IsValid() {
			return a.String()
		}
	case 'p':
		return string(password)
	case 'P':
		if a, err := netip.ParseAddrPort(fmt.Sprint(c.RemoteAddr)); err == nil {
			return strconv.Itoa(int(a.Port()))
		}
	case 'N':
		if c.Transport != nil {
			return c.Transport.CommonName
		}
	case 'S':
		if c.Transport != nil {
			return c.Transport.Subject
		}
	}
	return ""
}
