package bridge

import (
	"context"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/client"
	"github.com/uniomq/unio/internal/transport/psk"
)

// dial connects to an address of a bridge, with TLS if the bridge has it. It reads certificates and
// keys each time, so new ones need no reload.
func dial(ctx context.Context, cfg *settings, a config.BridgeAddress) (net.Conn, error) {
	d, err := newDialer(ctx, cfg, a)
	if err != nil {
		return nil, dialError{err}
	}
	nc, _, err := cfg.open(ctx, d, a)
	if err != nil {
		return nil, dialError{err}
	}
	return nc, nil
}

// dialError is the error of a connection that has failed before CONNECT.
type dialError struct{ error }

func (e dialError) Unwrap() error { return e.error }

func newDialer(
	ctx context.Context, cfg *settings, a config.BridgeAddress,
) (*client.Dialer, error) {
	if cfg.locked {
		return nil, errLocked
	}
	d := &client.Dialer{
		Address: net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))), Bind: cfg.BindAddress,
		Multipath: cfg.MPTCP, UserTimeout: cfg.TCPUserTimeout, On: cfg.network,
	}
	if err := route(ctx, d, cfg, a.Host); err != nil {
		return nil, err
	}
	if k := cfg.TCPKeepAlive; k != (config.TCPKeepAlive{}) {
		d.KeepAlive = net.KeepAliveConfig{
			Enable: true, Idle: k.Idle, Interval: k.Interval, Count: k.Count,
		}
	}
	if cfg.Protocol == config.WebSockets {
		d.WebSocket = cfg.WebSocketPath
	}
	t := &cfg.TLS
	switch {
	case t.PSKIdentity != "":
		key, err := hex.DecodeString(t.PSK)
		if err != nil {
			return nil, fmt.Errorf("bridge_psk: expected hexadecimal digits")
		}
		suites, _ := psk.ParseSuites(t.Ciphers) // the configuration was checked
		d.PSK = &psk.ClientConfig{
			Identity: t.PSKIdentity, Key: key, Suites: suites, Protocols: cfg.protocols(),
		}
	case t.On() || t.ByPort && a.Port == config.SecurePort:
		var err error
		if d.TLS, _, err = certs.ClientConfig(ctx, cfg.tlsOptions(a)); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// tlsOptions returns the options for certificates. Without a CA, those of the system count.
func (b *settings) tlsOptions(a config.BridgeAddress) certs.ClientOptions {
	t := &b.TLS
	return certs.ClientOptions{
		Options: certs.Options{
			CertFile: t.CertFile, KeyFile: t.KeyFile, CAFile: t.CAFile, CAPath: t.CAPath,
			MinVersion: t.Version, Ciphers: t.Ciphers, CiphersTLS13: t.Ciphers13,
			ALPN: b.protocols(),
		},
		SystemAuthorities: t.UseOSCerts, AnyName: t.Insecure, RequireOCSP: t.RequireOCSP,
		Texts: b.files, Host: a.Host,
	}
}

// protocols returns those that the bridge asks for with ALPN.
func (b *settings) protocols() []string {
	if b.TLS.ALPN == "" {
		return nil
	}
	return []string{b.TLS.ALPN}
}

// route gives a dialer the proxy of a bridge, and keeps it to the hosts that the bridge may reach.
func route(ctx context.Context, d *client.Dialer, cfg *settings, target string) error {
	proxy, err := proxyOf(&cfg.Bridge)
	if err != nil {
		return fmt.Errorf("%s: %w", proxyOption, err)
	}
	firstHop := target
	if proxy != nil {
		if err := checkProxied(ctx, cfg.reach, target); err != nil {
			return err
		}
		d.Proxy, firstHop = proxy, proxy.Host()
	}
	if cfg.reach.Confined {
		d.Allow = func(ip netip.Addr) error { return cfg.reach.Check(firstHop, ip) }
	}
	return nil
}
