package flow

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/uniomq/unio/internal/flow/flowfile"
	"github.com/uniomq/unio/internal/flow/sink"
	"github.com/uniomq/unio/internal/flow/sink/http"
	"github.com/uniomq/unio/internal/lib/network"
)

func textOf(keys Keys, key string) string {
	text, _ := keys[key].(string)
	return text
}

// productOf returns the zero Product for a connector that has no form.
func productOf(keys Keys) sink.Product {
	scheme, _, _ := strings.Cut(textOf(keys, "url"), ":")
	for _, p := range Products() {
		if p.Type == textOf(keys, "type") && p.Format == textOf(keys, "format") &&
			(p.Schemes == nil || slices.Contains(p.Schemes, scheme)) {
			return p
		}
	}
	return sink.Product{}
}

// ConnectorForm is a connector without its secrets.
type ConnectorForm struct {
	Keys     Keys     `json:"keys"`
	Withheld []string `json:"withheld" doc:"its other keys, which a replacement must have again"`
}

// ConnectorForm returns the keys of a connector of the API that are known to be no secret.
func (s *trials) ConnectorForm(name string) (ConnectorForm, error) {
	keys, known := s.current.Load().managed.Connectors[name]
	if !known {
		return ConnectorForm{}, ErrUnknown
	}
	return formOf(keys), nil
}

func formOf(keys Keys) ConnectorForm {
	public := map[string]bool{"type": true, "format": true}
	for _, k := range productOf(keys).Connector {
		public[k.Key] = !k.Secret
	}
	public["url"] = public["url"] && hasPlainQuery(textOf(keys, "url"))
	form := ConnectorForm{Keys{}, []string{}}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if public[key] {
			form.Keys[key] = keys[key]
		} else {
			form.Withheld = append(form.Withheld, key)
		}
	}
	return form
}

// hasPlainQuery reports whether no parameter of a URL could be a password.
func hasPlainQuery(address string) bool {
	_, text, _ := strings.Cut(address, "?")
	query, err := url.ParseQuery(text)
	for name := range strings.FieldsSeq("db rp org bucket precision query sslmode tls") {
		query.Del(name)
	}
	return err == nil && len(query) == 0
}

// TestConnector checks the keys of a connector, and that it may reach its hosts. With connect, it
// also tries the target. loggedIn is as in sink.Pinger.
func (s *trials) TestConnector(
	ctx context.Context, tenant string, keys Keys, connect bool,
) (loggedIn bool, _ error) {
	ping := func(ctx context.Context, c sink.Connector) (err error) {
		if p, ok := c.(sink.Pinger); ok && connect {
			loggedIn, err = p.Ping(ctx)
		}
		return err
	}
	err := s.tryConnector(ctx, tenant, keys, ping)
	return loggedIn && err == nil, err
}

// SendTestMessage is TestConnector for a target that notifies people. It sends a real message.
func (s *trials) SendTestMessage(ctx context.Context, tenant string, keys Keys) error {
	return s.tryConnector(ctx, tenant, keys, func(ctx context.Context, c sink.Connector) error {
		sender, ok := c.(sink.TestSender)
		if !ok {
			return sink.ErrNoTestMessage
		}
		return sender.SendTest(ctx)
	})
}

// tryConnector makes a connector of its keys, and calls try with it.
func (s *trials) tryConnector(
	ctx context.Context, tenant string, keys Keys, try func(context.Context, sink.Connector) error,
) error {
	const name = "test"
	ctx, cancel := context.WithTimeout(ctx, testTimeout)
	defer cancel()
	if err := checkDefinition(tenant, keys); err != nil {
		return err
	}
	release, err := s.beginTrial(ctx, tenant)
	if err != nil {
		return err
	}
	defer release()
	allowed := s.current.Load().hosts.of(tenant)
	empty := &source{File: new(flowfile.File), tenant: tenant}
	from, err := empty.extend(Keys{"connector": Keys{name: flattened(keys)}}, allowed, nil)
	if err != nil {
		return err
	}
	defer from.Close()
	if err := checkHosts(ctx, keys, allowed); err != nil {
		return Mistake{err}
	}
	switch err := try(ctx, from.Connectors[name]); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return Mistake{fmt.Errorf("the server did not respond within %v", testTimeout)}
	default:
		return Mistake{TargetError{from.tell(err)}}
	}
}

// testTimeout ends a test before the admin listener gives up on its answer.
const testTimeout = 8 * time.Second

// checkHosts tells early what the dialer would refuse.
func checkHosts(ctx context.Context, keys Keys, reach sink.Reach) error {
	keyOf := map[string]string{textOf(keys, "url"): "url", textOf(keys, "proxy"): "proxy"}
	if textOf(keys, "format") == "telegram" && textOf(keys, "url") == "" {
		keyOf[http.TelegramURL] = "url"
	}
	servers, _ := keys["servers"].([]any)
	for _, server := range servers {
		keyOf[fmt.Sprint("//", server)] = "servers"
	}
	for address, key := range keyOf {
		u, err := url.Parse(address)
		if err != nil || u.Host == "" {
			continue
		}
		if err := reach.Foresee(ctx, u.Hostname()); err != nil {
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// allowedHosts are the options flow_allow_hosts and tenant_allow_hosts, and the network on which
// these hosts are.
type allowedHosts struct {
	broker, tenants []string
	network         network.Network
}

// of returns where the connectors of a tenant, or of "", may connect.
func (h allowedHosts) of(tenant string) sink.Reach {
	if tenant == "" {
		return sink.Reach{Confined: true, Hosts: h.broker, Network: h.network}
	}
	return sink.Reach{Confined: true, Hosts: h.tenants, OfTenant: true, Network: h.network}
}
