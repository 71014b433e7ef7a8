package broker

import (
	"bytes"
	"fmt"

	"github.com/uniomq/unio/mqtt"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/topic"
)

// A backend that serves all tenants answers to the Response Topic that it is given. So the client
// of a tenant must not name a topic of another tenant there.

var (
	errForeignResponse = fmt.Errorf("a Response Topic below %s: %w", TenantRoot, mqtt.NotAuthorized)
	errLongResponse    = fmt.Errorf("a Response Topic that is too long with the tenant's prefix: %w",
		mqtt.TopicNameInvalid)
)

// mountResponse checks the Response Topic in the properties that a client has sent, and adds the
// prefix of its tenant if TenantResponseTopics is set.
func (o *Options) mountResponse(c *Client, p *mqtt.Properties) error {
	switch {
	case c.Tenant == nil || !p.Has(mqtt.PropResponseTopic):
		return nil
	case bytes.HasPrefix(p.ResponseTopic, []byte(TenantRoot)):
		return errForeignResponse
	case !o.TenantResponseTopics:
		return nil
	}
	mounted := append([]byte(TenantPrefix(c.Tenant.Name)), p.ResponseTopic...)
	if len(mounted) > topic.MaxBytes {
		return errLongResponse
	}
	p.ResponseTopic = mounted
	return nil
}

// mountResponseOf is mountResponse for a message whose properties are encoded.
func (o *Options) mountResponseOf(c *Client, m *store.Message) error {
	if c.Tenant == nil || len(m.Properties) == 0 {
		return nil
	}
	var p mqtt.Properties
	if err := p.DecodeForwarded(m.Properties); err != nil {
		return err
	}
	if err := o.mountResponse(c, &p); err != nil {
		return err
	}
	m.Properties = p.AppendForwarded(nil)
	return nil
}

// unmountResponse removes the mount point of a tenant's client from the Response Topic of a message
// that the client gets.
func unmountResponse(mountPoint string, p *mqtt.Publish) {
	if !bytes.Contains(p.Forwarded, []byte(mountPoint)) {
		return
	}
	var properties mqtt.Properties
	if properties.DecodeForwarded(p.Forwarded) != nil {
		return // impossible: the broker has encoded them
	}
	rest, ok := bytes.CutPrefix(properties.ResponseTopic, []byte(mountPoint))
	if ok && len(rest) > 0 {
		properties.ResponseTopic = rest
		p.Forwarded = properties.AppendForwarded(nil)
	}
}
