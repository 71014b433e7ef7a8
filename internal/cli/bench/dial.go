package bench

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/uniomq/unio/internal/transport/certs"
	mqttclient "github.com/uniomq/unio/internal/transport/client"
)

// dialTimeout is how long it may take to open one connection with all its handshakes. After that it
// is how long the broker may take for an answer.
const dialTimeout = 20 * time.Second

// dialer opens connections to the broker. It uses the local addresses in turn.
type dialer struct {
	mqttclient.Dialer
	local []string
	turn  atomic.Uint64
}

var defaultPorts = map[string]string{"mqtt": "1883", "mqtts": "8883", "ws": "80", "wss": "443"}

func newDialer(o *Options) (*dialer, error) {
	text := o.Broker
	if !strings.Contains(text, "://") {
		text = "mqtt://" + text
	}
	u, err := url.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("broker %q: expected HOST:PORT or a URL: %w", o.Broker, err)
	}
	port, ok := defaultPorts[u.Scheme]
	switch {
	case !ok:
		return nil, fmt.Errorf("broker %q: expected a URL with mqtt, mqtts, ws or wss", o.Broker)
	case u.Hostname() == "":
		return nil, fmt.Errorf("broker %q: expected HOST:PORT or a URL with a host", o.Broker)
	}
	d := &dialer{local: o.Bind}
	d.Address = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	d.Timeout = cmp.Or(o.Timeout, dialTimeout)
	if u.Scheme == "mqtts" || u.Scheme == "wss" {
		d.PSK, d.TLS = o.PSK, o.TLS
		if d.TLS == nil {
			d.TLS = certs.ForHost(u.Hostname())
		}
	}
	if o.Scenario == Reconnect && d.TLS != nil {
		// Without a post-quantum key share, this program needs much less CPU time than the broker,
		// and all brokers compute the same key exchange.
		d.TLS = d.TLS.Clone()
		d.TLS.CurvePreferences = []tls.CurveID{tls.X25519, tls.CurveP256}
	}
	if o.Resume {
		if d.TLS == nil || d.PSK != nil {
			return nil, fmt.Errorf("broker %q: --resume needs TLS with certificates", o.Broker)
		}
		d.TLS = d.TLS.Clone()
		d.TLS.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	}
	if u.Scheme == "ws" || u.Scheme == "wss" {
		d.WebSocket = u.RequestURI()
	}
	for _, b := range o.Bind {
		if _, err := netip.ParseAddr(b); err != nil {
			return nil, fmt.Errorf("local address %q: expected an IP address", b)
		}
	}
	return d, nil
}

// dial opens a connection, and performs the handshakes of TLS and WebSocket.
func (d *dialer) dial(ctx context.Context) (net.Conn, error) {
	next := d.Dialer
	if len(d.local) > 0 {
		next.Bind = d.local[d.turn.Add(1)%uint64(len(d.local))]
	}
	return next.Dial(ctx)
}

// ParseBind parses a list of local IP addresses, separated by commas. An entry can be a range, such
// as 127.0.0.1-127.0.0.20. The list may contain at most 65536 addresses.
func ParseBind(list string) ([]string, error) {
	const most = 65_536
	var all []string
	for part := range strings.SplitSeq(list, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, err := netip.ParseAddr(from)
		if err != nil {
			return nil, fmt.Errorf("local address %q: expected an IP address", from)
		}
		last, err := netip.ParseAddr(to)
		if err != nil {
			return nil, fmt.Errorf("local address %q: expected an IP address", to)
		}
		if last.Less(first) || last.Is4() != first.Is4() {
			return nil, fmt.Errorf("local addresses %q: expected the lower one first", part)
		}
		for a := first; a.Compare(last) <= 0; a = a.Next() {
			if all = append(all, a.String()); len(all) > most {
				return nil, fmt.Errorf("local addresses %q: expected at most %d", list, most)
			}
		}
	}
	return all, nil
}
