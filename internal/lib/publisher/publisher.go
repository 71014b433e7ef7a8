// Package publisher is the codec for what a message records about its publisher, besides the client
// id and the user name.
//
// The released formats have one field for that, store.Message.Listener. It holds the name of the
// listener, then a mark for each flag that is set, and then the attributes. So other messages need
// no room for them (ADR 82).
package publisher

import "strings"

// The marks, in the order in which they follow the name.
const (
	loginMark      = " +login"
	tenantMark     = " +tenant"
	grantedMark    = " +acl"
	unchargedMark  = " +free"
	attributesMark = "\x00attributes:"
)

// A Publisher is the client that has published a message, as far as the message records it.
type Publisher struct {
	Listener string
	// IsLoggedIn says that the user name was verified. It is recorded only if subscribers are told.
	IsLoggedIn bool
	// IsOfTenant says that the client belongs to the tenant of the topic, and IsGranted that its
	// login had rights of its own. They are recorded in retained messages and wills, which are
	// checked again when the connection may have ended, and for tenants in a cluster.
	IsOfTenant, IsGranted bool
	// IsUncharged says that no quota of the tenant has accepted the message.
	IsUncharged bool
	// Attributes are those of the login, in a form that the program chooses.
	Attributes string
}

// Decode is the reverse of Encode.
func Decode(text string) (p Publisher) {
	text, p.Attributes = CutAttributes(text)
	text, p.IsUncharged = strings.CutSuffix(text, unchargedMark)
	text, p.IsGranted = strings.CutSuffix(text, grantedMark)
	text, p.IsOfTenant = strings.CutSuffix(text, tenantMark)
	p.Listener, p.IsLoggedIn = strings.CutSuffix(text, loginMark)
	return p
}

// Encode returns the value for store.Message.Listener. It does not allocate for a bare name.
func (p Publisher) Encode() string {
	marked := p.Listener + markIf(p.IsLoggedIn, loginMark) + markIf(p.IsOfTenant, tenantMark) +
		markIf(p.IsGranted, grantedMark) + markIf(p.IsUncharged, unchargedMark)
	return JoinAttributes(marked, p.Attributes)
}

func markIf(isSet bool, mark string) string {
	if isSet {
		return mark
	}
	return ""
}

// CutAttributes splits an encoded Publisher into the name with its marks, and the attributes.
func CutAttributes(text string) (marked, attributes string) {
	marked, attributes, _ = strings.Cut(text, attributesMark)
	return marked, attributes
}

// JoinAttributes is the reverse of CutAttributes.
func JoinAttributes(marked, attributes string) string {
	if attributes == "" {
		return marked
	}
	return marked + attributesMark + attributes
}
