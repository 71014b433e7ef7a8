package unio

import (
	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

// Hooks are functions of a program that embeds the server. They add to what the configuration says,
// and never replace it. Each field may be empty.
//
// Package broker says in which goroutine a hook runs, and whether it may wait. [Server.Broker]
// returns nil until Start has returned, so a hook must not rely on it before.
type Hooks struct {
	// Authenticator knows users of the program. It is asked before the password files and the other
	// backends of the configuration. If its error wraps [ErrUnknownUser], these are asked next. Any
	// other error refuses the client. Wrong passwords lead to bans as usual. If it is a
	// broker.Revalidator, it is also asked about its clients after each reload.
	Authenticator broker.Authenticator
	// Authorizer is asked about what the rules of the configuration allow. It can only deny.
	Authorizer broker.Authorizer
	// Interceptors get the messages that come into the broker, and Deliveries those that a client
	// is about to get.
	Interceptors []broker.Interceptor
	Deliveries   []broker.DeliveryFunc
	Events       broker.Events
}

// ErrUnknownUser is the error of a Hooks.Authenticator for a client that it does not know.
var ErrUnknownUser = auth.ErrUnknownUser

// addTo adds the hooks that the broker itself calls.
func (h *Hooks) addTo(o *broker.Options) {
	o.Interceptors = append(o.Interceptors, h.Interceptors...)
	o.Deliveries = append(o.Deliveries, h.Deliveries...)
	o.Events = broker.Tee(o.Events, h.Events)
}
