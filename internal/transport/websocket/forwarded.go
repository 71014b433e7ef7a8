package websocket

import (
	"net"
	"net/http"

	"github.com/uniomq/unio/internal/transport/httpserver"
)

// forwardedFor returns the client's address from the values of X-Forwarded-For. It returns nil if
// they name no client, or if peer is not a trusted proxy.
func (l *Listener) forwardedFor(values []string, peer net.Addr) (net.Addr, *Refusal) {
	if len(values) == 0 {
		return nil, nil
	}
	proxies := httpserver.Proxies(l.o.Proxies)
	if !proxies.Trust(peer) {
		if l.o.UntrustedProxy != nil {
			l.untrustedOnce.Do(func() { l.o.UntrustedProxy(peer) })
		}
		return nil, nil
	}
	client, err := proxies.ClientOf(values, peer)
	if err != nil {
		return nil, &Refusal{http.StatusBadRequest, err.Error()}
	}
	return client, nil
}
