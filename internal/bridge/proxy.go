package bridge

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/lib/tunnel"
)

const proxyOption = "bridge_proxy"

// proxiedLookupTimeout limits the look-up of a target behind a proxy. In a closed network, no name
// server may answer.
const proxiedLookupTimeout = 3 * time.Second

// proxyOf returns the proxy of a bridge, or nil if it has none.
func proxyOf(b *config.Bridge) (p *tunnel.Proxy, err error) {
	if b.Proxy != "" {
		p, err = tunnel.Parse(b.Proxy, b.ProxyPassword)
	}
	if errors.Is(err, tunnel.ErrPasswordInURL) {
		err = fmt.Errorf("%w: use bridge_proxy_password", err)
	}
	return p, err
}

// checkProxied returns an error if a bridge of the API may not ask its proxy for a host. A name
// that only the proxy can resolve may lead anywhere, so the allowed hosts must list it.
func checkProxied(ctx context.Context, policy reach.Policy, host string) error {
	if !policy.Confined {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, proxiedLookupTimeout)
	defer cancel()
	isResolved, err := policy.CheckName(ctx, host)
	if err != nil || isResolved || policy.Lists(host) {
		return err
	}
	return fmt.Errorf("the broker cannot resolve %s, so it may be a private host. Add "+
		"'flow_allow_hosts %[1]s' to the broker's configuration, and reload", host)
}
