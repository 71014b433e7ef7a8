package broker

import (
	"sync/atomic"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
)

// A namespace is what a connection lives in: its mount point, its limits, and the counters that it
// shares with others. It never changes. A connection gets that of its listener when it is accepted,
// and for the last time at CONNECT; that of a tenant gets a copy. The limits of Options are not in
// it, because Reconfigure also changes them for connected clients.
type namespace struct {
	ListenerOptions
	*usage
	role     role
	rewrites bool         // packets differ from those that other namespaces get
	listener *listener    // nil for the connection of a Link
	origin   store.Origin // of the messages that it receives
}

// usage counts the clients of the namespaces that a listener has had.
type usage struct {
	count atomic.Int64 // accepted clients
	// the same clients, by version
	versions [mqtt.V5 - mqtt.V31 + 1]atomic.Int64
}

func newNamespace(o ListenerOptions, u *usage, ln *listener) *namespace {
	o.setDefaults()
	return &namespace{
		ListenerOptions: o, usage: u, listener: ln, role: new(server), rewrites: o.MountPoint != "",
	}
}

// current returns the namespace that a new connection would get in place of ns.
func (ns *namespace) current() *namespace {
	if !ns.hasClients() {
		return ns
	}
	return ns.listener.namespace.Load()
}

// mountedAt returns a copy of ns with another mount point.
func (ns *namespace) mountedAt(point string) *namespace {
	own := *ns
	own.MountPoint, own.rewrites = point, true
	return &own
}

// hasClients is false for the namespace of a Link, which the hooks for clients do not concern.
func (ns *namespace) hasClients() bool { return ns.listener != nil }
