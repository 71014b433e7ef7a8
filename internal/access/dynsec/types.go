package dynsec

import (
	"strings"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// aclType is the type of an ACL.
type aclType uint8

// The types, in the order in which they are written to the file.
const (
	publishClientSend aclType = iota
	publishClientReceive
	subscribeLiteral
	subscribePattern
	unsubscribeLiteral
	unsubscribePattern
	numTypes
)

// types holds the name, the actions and the kind of filter of each type.
var types = [numTypes]struct {
	name    string
	actions acl.Actions
	match   acl.Match
}{
	publishClientSend: {
		"publishClientSend", acl.ActionsOf(broker.ActionPublish, broker.ActionWill), acl.Covers,
	},
	publishClientReceive: {"publishClientReceive", acl.ActionsOf(broker.ActionReceive), acl.Covers},
	subscribeLiteral:     {"subscribeLiteral", acl.ActionsOf(broker.ActionSubscribe), acl.Same},
	subscribePattern:     {"subscribePattern", acl.ActionsOf(broker.ActionSubscribe), acl.Covers},
	unsubscribeLiteral:   {"unsubscribeLiteral", acl.ActionsOf(broker.ActionUnsubscribe), acl.Same},
	unsubscribePattern: {
		"unsubscribePattern", acl.ActionsOf(broker.ActionUnsubscribe), acl.Covers,
	},
}

// parseType returns the type with this name. Case is ignored, as in Mosquitto.
func parseType(word string) (aclType, bool) {
	for t := range types {
		if strings.EqualFold(types[t].name, word) {
			return aclType(t), true
		}
	}
	return 0, false
}

// access is a kind of access that has a default (defaultACLAccess).
type access uint8

// The kinds of access, in the order of the answers.
const (
	defaultSend access = iota
	defaultReceive
	defaultSubscribe
	defaultUnsubscribe
	numDefaults
)

// accesses holds the name and the actions of each kind of access.
var accesses = [numDefaults]struct {
	name    string
	actions acl.Actions
}{
	defaultSend:        {"publishClientSend", types[publishClientSend].actions},
	defaultReceive:     {"publishClientReceive", types[publishClientReceive].actions},
	defaultSubscribe:   {"subscribe", types[subscribePattern].actions},
	defaultUnsubscribe: {"unsubscribe", types[unsubscribePattern].actions},
}

// accessOf returns the kind of access that an action belongs to.
func accessOf(a broker.Action) (access, bool) {
	for i := range accesses {
		if accesses[i].actions&acl.ActionsOf(a) != 0 {
			return access(i), true
		}
	}
	return 0, false
}
