package admin

import (
	"net"
	"net/http"
	"slices"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/transport/httpserver"
)

// fromAuthProxy reports whether the peer of a request is the proxy of admin_proxy_auth.
func (s *Server) fromAuthProxy(r *http.Request) bool {
	peer, ok := httpserver.ConnOf(r.Context()).RemoteAddr().(*net.TCPAddr)
	return ok && peer.AddrPort().Addr().Unmap() == s.api.settings.Load().Proxy.Address
}

// proxyUser returns the user that the proxy has authenticated. The name is empty if there is none.
func (s *Server) proxyUser(r *http.Request) (name string, role accounts.Role) {
	proxy := &s.api.settings.Load().Proxy
	names := r.Header.Values(proxy.Header)
	switch {
	case len(names) != 1 || !s.fromAuthProxy(r): // a second one may be the browser's
		return "", ""
	case slices.Contains(proxy.Admins, names[0]):
		return names[0], accounts.Admin
	}
	return names[0], accounts.Viewer
}

// vouchedByProxy makes c the user of the proxy, and reports whether there is one.
func (s *Server) vouchedByProxy(r *http.Request, c *Caller) bool {
	name, role := s.proxyUser(r)
	if name == "" {
		return false
	}
	c.Name, c.Via, c.Scopes = accounts.ForeignOwner("proxy", name), "proxy", role.Scopes()
	c.still = func() bool {
		_, now := s.proxyUser(r)
		return now == role
	}
	c.stands = c.still
	return true
}

// proxyChecksHost reports whether the Host check is left to the proxy. A browser on the broker's
// own host has the address of a proxy there, so DNS rebinding could set the header.
func (s *Server) proxyChecksHost(r *http.Request) bool {
	return s.fromAuthProxy(r) && !s.api.settings.Load().Proxy.Address.IsLoopback()
}
