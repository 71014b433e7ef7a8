package reason

import (
	"errors"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// Proxy describes the cluster node that has the socket of a client whose session another node owns.
// The name is empty if it is not known.
func Proxy(name string) string {
	if name == "" {
		return "the node that proxied the client"
	}
	return "the node " + name + ", which proxied the client,"
}

// ProxyLostError ends the connection of a client at the owner of its session, if the node that
// proxied it is gone without a shutdown. Its cause is that of Crash.
type ProxyLostError struct{ Node string }

// Error implements error.
func (e ProxyLostError) Error() string {
	return Proxy(e.Node) + " has crashed or cannot be reached"
}

// Unwrap makes the broker count the end as its own, like all that a cluster causes.
func (ProxyLostError) Unwrap() error { return mqtt.UseAnotherServer }

// CauseOfEnd returns the Cause for the error of broker.Events.Disconnected.
func CauseOfEnd(err error) string {
	if _, isLost := errors.AsType[ProxyLostError](err); isLost {
		return Crash.Cause
	}
	return Word(broker.EndCauseOf(err))
}
