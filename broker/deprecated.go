package broker

import "net"

// NoAliases turns topic aliases off in ListenerOptions.
//
// Deprecated: Use None.
const NoAliases = None

// Admit judges a new connection from which something else is to come before it is served, such as
// an HTTP request. proxied says that remote is a load balancer. If Admit returns an error, it has
// counted and reported the refusal. See ListenerOptions.Admitted.
//
// Deprecated: Limit such connections in the listener, and use AdmitAddress and Refuse.
func (b *Broker) Admit(remote, local net.Addr, proxied bool) (err error) {
	if limit := b.options.Load().MaxUnaccepted; b.hasTooManyUnaccepted(limit) {
		err = byOption("max_unauthenticated_connections", limit, ErrUnaccepted)
	} else if !proxied {
		err = b.AdmitAddress(remote)
	}
	if err != nil {
		b.Refuse(remote, local, err)
	}
	return err
}

// AddWaiting counts connections that Admit has let in and that are not served yet: 1 for each that
// comes, -1 for each that goes on or ends. They count for MaxUnaccepted.
//
// Deprecated: Limit such connections in the listener.
func (b *Broker) AddWaiting(n int64) { b.counters.waiting.Add(n) }

// hasTooManyUnaccepted reports whether the connections that are not accepted, with those of
// AddWaiting, have reached a limit.
func (e *environment) hasTooManyUnaccepted(limit int) bool {
	return limit > 0 && e.counters.unaccepted.Load()+e.counters.waiting.Load() >= int64(limit)
}
