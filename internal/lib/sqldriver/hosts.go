package sqldriver

import (
	"context"
	"database/sql/driver"
	"errors"
	"net"
	"reflect"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/uniomq/unio/internal/lib/failover"
)

// postgresHosts connects to the first host of a configuration that accepts the session. pgx alone
// would give the whole deadline to a host that is silent.
type postgresHosts struct {
	driver.Connector // only names the driver
	config           *pgx.ConnConfig
	connectorFor     func(*pgx.ConnConfig) driver.Connector
	history          failover.History
}

func (h *postgresHosts) Connect(ctx context.Context) (driver.Conn, error) {
	addresses, configs, err := h.split(ctx)
	if err != nil {
		return nil, err
	}
	if prefersStandby(h.config) { // pgx must see all hosts before it settles for a primary
		all := h.config.Copy()
		if deadline, ok := ctx.Deadline(); ok && all.ConnectTimeout == 0 && len(addresses) > 1 {
			all.ConnectTimeout = time.Until(deadline) / time.Duration(len(addresses)+1)
		}
		return h.connectorFor(all).Connect(ctx)
	}
	return failover.Search[driver.Conn]{
		Servers: addresses,
		Try: func(ctx context.Context, address string) (driver.Conn, error) {
			return h.connectorFor(configs[address]).Connect(ctx)
		},
		Discard: func(c driver.Conn) { _ = c.Close() }, // it was never used
	}.First(ctx, &h.history)
}

func prefersStandby(c *pgx.ConnConfig) bool {
	return reflect.ValueOf(c.ValidateConnect).Pointer() ==
		reflect.ValueOf(pgconn.ValidateConnectTargetSessionAttrsPreferStandby).Pointer()
}

// entriesOf returns the first entry of a configuration, followed by its fallbacks.
func entriesOf(c *pgx.ConnConfig) []*pgconn.FallbackConfig {
	first := &pgconn.FallbackConfig{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}
	return append([]*pgconn.FallbackConfig{first}, c.Fallbacks...)
}

// split returns the addresses of all hosts, and a configuration for each. A host has several
// entries if sslmode tries it with and without TLS.
func (h *postgresHosts) split(
	ctx context.Context,
) (addresses []string, configs map[string]*pgx.ConnConfig, _ error) {
	configs = make(map[string]*pgx.ConnConfig)
	resolved := make(map[string][]string)
	var errs []error
	for _, entry := range entriesOf(h.config) {
		if _, known := resolved[entry.Host]; !known {
			ips, err := h.lookup(ctx, entry.Host)
			resolved[entry.Host], errs = ips, append(errs, err)
		}
		for _, ip := range resolved[entry.Host] {
			address := net.JoinHostPort(ip, strconv.Itoa(int(entry.Port)))
			if c := configs[address]; c != nil {
				c.Fallbacks = append(c.Fallbacks, entry)
				continue
			}
			// The driver finds a client certificate by the identity of entry.TLSConfig, which Copy
			// would change.
			c := new(*h.config)
			c.Host, c.Port, c.TLSConfig, c.Fallbacks = entry.Host, entry.Port, entry.TLSConfig, nil
			c.LookupFunc = func(context.Context, string) ([]string, error) {
				return []string{ip}, nil
			}
			addresses, configs[address] = append(addresses, address), c
		}
	}
	if len(addresses) == 0 {
		return nil, nil, errors.Join(errors.New("no host has an address"), errors.Join(errs...))
	}
	return addresses, configs, nil
}

func (h *postgresHosts) lookup(ctx context.Context, host string) ([]string, error) {
	if network, _ := pgconn.NetworkAddress(host, 0); network == "unix" {
		return []string{host}, nil
	}
	return h.config.LookupFunc(ctx, host)
}
