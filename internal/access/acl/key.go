package acl

import (
	"strings"

	"github.com/uniomq/unio/broker"
)

// A key is the name of a condition, such as "user".
type key struct {
	id         keyID
	name       string
	kind       kind
	perRequest bool    // the condition is about the single request, not about the client
	actions    Actions // the actions that can have this condition; 0 means all
	low        int     // for numbers: low and high are the limits
	high       int
	doc        string // one line for docs/rules.md
}

// kind is the format of a key's values.
type kind uint8

const (
	kindText    kind = iota // globs
	kindHex                 // globs; case and colons are ignored
	kindVersion             // 3.1, 3.1.1, 5
	kindYesNo
	kindNumber // numbers and ranges
	kindAddress
)

type keyID uint8

const (
	keyUser keyID = iota
	keyAnonymous
	keyClient
	keyGroup
	keyRole
	keyAttribute
	keyAddress
	keyTenant
	keyListener
	keyPort
	keyTLS
	keyCN
	keySAN
	keySubject
	keyFingerprint
	keyPSK
	keyVersion
	keyCleanStart
	keyHasWill
	keyQoS
	keyRetain
	keyDup
	keySize
	keyShared
	keyShare
)

// attributePrefix is the beginning of the key for an attribute.
const attributePrefix = "attribute."

// maxNumber is the largest number in a condition. No payload is longer.
const maxNumber = 1 << 28

// keys are all conditions, in the order of the manual.
var keys = []key{
	{
		id: keyUser, name: "user", kind: kindText,
		doc: "The username. A client without one matches every `user!=`.",
	},
	{
		id: keyAnonymous, name: "anonymous", kind: kindYesNo,
		doc: "Whether the client has no username.",
	},
	{id: keyClient, name: "client", kind: kindText, doc: "The client id."},
	{
		id: keyGroup, name: "group", kind: kindText,
		doc: "A group that the client belongs to, either because a `group` line lists it or " +
			"because its attribute `group` names that group.",
	},
	{
		id: keyRole, name: "role", kind: kindText,
		doc: "One of the roles in the client's attribute `role`.",
	},
	{
		id: keyAttribute, name: attributePrefix + "NAME", kind: kindText,
		doc: "An attribute from authentication, such as the claim NAME of the client's token.",
	},
	{
		id: keyAddress, name: "address", kind: kindAddress,
		doc: "The client's IP address, or its network. A client of a Unix socket has none.",
	},
	{
		id: keyTenant, name: "tenant", kind: kindText,
		doc: "The client's [tenant](tenants.md). A client without one matches every `tenant!=`.",
	},
	{
		id: keyListener, name: "listener", kind: kindText,
		doc: "The listener that the client has connected to. Write `ADDRESS:PORT` as in the " +
			"configuration, `:PORT` for a listener on all addresses, or the path of a Unix " +
			"socket.",
	},
	{
		id: keyPort, name: "port", kind: kindNumber, low: 1, high: 65535,
		doc: "The port that the client has connected to.",
	},
	{
		id: keyTLS, name: "tls", kind: kindYesNo,
		doc: "Whether the connection is encrypted, with a certificate or a pre-shared key.",
	},
	{id: keyCN, name: "cn", kind: kindText, doc: "The common name of the client's certificate."},
	{
		id: keySAN, name: "san", kind: kindText,
		doc: "One of the alternative names of the client's certificate.",
	},
	{
		id: keySubject, name: "subject", kind: kindText,
		doc: "The subject of the client's certificate, in the format of RFC 2253.",
	},
	{
		id: keyFingerprint, name: "fingerprint", kind: kindHex,
		doc: "The SHA-256 of the client's certificate in hexadecimal, with or without colons.",
	},
	{id: keyPSK, name: "psk", kind: kindText, doc: "The identity of the client's pre-shared key."},
	{id: keyVersion, name: "version", kind: kindVersion, doc: "The MQTT version."},
	{
		id: keyCleanStart, name: "clean-start", kind: kindYesNo,
		doc: "Whether the client connected with Clean Start, which is called Clean Session " +
			"before MQTT 5.0.",
	},
	{
		id: keyHasWill, name: "has-will", kind: kindYesNo,
		doc: "Whether the client connected with a will.",
	},
	{
		id: keyQoS, name: "qos", kind: kindNumber, high: 2, perRequest: true,
		actions: messageActions | ActionsOf(broker.ActionSubscribe),
		doc: "The QoS of the message. For `subscribe`, it is the QoS that the client requests. " +
			"For `receive`, it is the QoS at which the message is delivered.",
	},
	{
		id: keyRetain, name: "retain", kind: kindYesNo, perRequest: true, actions: messageActions,
		doc: "Whether the message is published with the retain flag. For `receive`, it is " +
			"whether the message is delivered with that flag.",
	},
	{
		id: keyDup, name: "dup", kind: kindYesNo, perRequest: true,
		actions: ActionsOf(broker.ActionPublish, broker.ActionWill),
		doc:     "Whether the client marked the message as a redelivery (DUP).",
	},
	{
		id: keySize, name: "size", kind: kindNumber, high: maxNumber, perRequest: true,
		actions: messageActions, doc: "The length of the payload in bytes.",
	},
	{
		id: keyShared, name: "shared", kind: kindYesNo, perRequest: true, actions: filterActions,
		doc: "Whether the subscription is a shared one.",
	},
	{
		id: keyShare, name: "share", kind: kindText, perRequest: true, actions: filterActions,
		doc: "The group of a shared subscription.",
	},
}

// findKey returns the key with this name. For attribute.NAME, it also returns the name of the
// attribute.
func findKey(word string) (k *key, name string) {
	if name, ok := strings.CutPrefix(word, attributePrefix); ok && name != "" {
		word = attributePrefix + "NAME"
		return keyNamed(word), name
	}
	if strings.HasPrefix(word, attributePrefix) {
		return nil, ""
	}
	return keyNamed(word), ""
}

func keyNamed(word string) *key {
	for i := range keys {
		if keys[i].name == word {
			return &keys[i]
		}
	}
	return nil
}
