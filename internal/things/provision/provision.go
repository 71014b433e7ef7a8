// Package provision gives devices their certificates and registers their things, by templates. That
// is AWS IoT's fleet provisioning by claim.
package provision

import (
	"cmp"
	"log/slog"
	"net/url"
	"sync"

	"golang.org/x/time/rate"

	"github.com/uniomq/unio/internal/lib/reach"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/internal/things/shard"
)

const templates = shard.Table[template]("template")

// requestsPerSecond bounds the MQTT requests to one node. Further ones wait.
const requestsPerSecond = 200

// template is the stored form of a provisioning template.
type template struct {
	// Body is the JSON text of the template. See templateBody.
	Body string `json:"body"`
	// Description is free text.
	Description string `json:"description,omitempty"`
	// Enabled is true if devices may use the template.
	Enabled bool `json:"enabled"`
	// Role is the AWS role that the template's creator has named (provisioningRoleArn). Unio only
	// stores it.
	Role string `json:"role,omitempty"`
	// Hook is a web service that allows or refuses each device before it is provisioned. It may be
	// nil.
	Hook *Hook `json:"hook,omitempty"`
	// Created is when the template was created, in seconds since 1970.
	Created int64 `json:"created"`
	// Updated is when the template was last changed, in seconds since 1970.
	Updated int64 `json:"updated"`
}

// Hook is a pre-provisioning hook: a web service that allows or refuses each device.
type Hook struct {
	// URL is the HTTP or HTTPS address of the hook. AWS has the ARN of a Lambda function here.
	URL string `json:"targetArn"`
	// Version is the version of the format of the requests to the hook (payloadVersion). Unio only
	// stores it.
	Version string `json:"payloadVersion,omitempty"`
}

// TemplateName has the parameters of the API calls that need only the name of a template.
type TemplateName struct {
	Name string `json:"templateName"`
}

// TemplateChange has the parameters of the API call UpdateProvisioningTemplate.
type TemplateChange struct {
	TemplateName
	// Description replaces the template's description, unless it is nil.
	Description *string `json:"description"`
	// Enabled enables or disables the template, unless it is nil.
	Enabled *bool `json:"enabled"`
	// Role replaces the AWS role that is stored with the template, unless it is empty. The role has
	// no effect.
	Role string `json:"provisioningRoleArn"`
	// Hook replaces the web service that allows or refuses each device, unless it is nil.
	Hook *Hook `json:"preProvisioningHook"`
	// RemoveHook removes the web service that allows or refuses each device.
	RemoveHook bool `json:"removePreProvisioningHook"`
}

// NewTemplate has the parameters of the API call CreateProvisioningTemplate.
type NewTemplate struct {
	TemplateChange
	// Body is the JSON text of the template.
	Body string `json:"templateBody"`
	// Type is the kind of template. It must be empty or FLEET_PROVISIONING, the kind by which
	// devices register themselves over MQTT.
	Type string `json:"type"`
}

const fleetProvisioning = "FLEET_PROVISIONING"

// Provisioning manages provisioning templates, and registers devices by them. Its methods have the
// names of AWS's API calls. A template's hook is a web service that allows or refuses each device.
type Provisioning struct {
	// log is the broker's log.
	log *slog.Logger
	// shards reads and changes the stored data, on the nodes that own its shards.
	shards *shard.Service
	// registry stores the certificates, things and policies that provisioning creates.
	registry *registry.Registry
	// hookPolicy returns the hosts that the hooks of a tenant may connect to.
	hookPolicy func(tenant string) reach.Policy
	// limiter holds the MQTT requests to requestsPerSecond.
	limiter *rate.Limiter

	// putTemplateOp creates a template, or changes one if its argument has no Body.
	putTemplateOp shard.Change[*NewTemplate]
	// deleteTemplateOp deletes a template.
	deleteTemplateOp shard.Change[struct{}]

	// mu guards hookFaults.
	mu sync.Mutex
	// hookFaults has the hooks whose last call has failed, by tenant and template name.
	hookFaults map[[2]string]HookFault
}

// New registers the operations. hookPolicy returns the hosts that the hooks of a tenant may connect
// to.
func New(
	log *slog.Logger, s *shard.Service, r *registry.Registry, hookPolicy func(string) reach.Policy,
) *Provisioning {
	return &Provisioning{
		log: log, shards: s, registry: r, hookPolicy: hookPolicy,
		limiter:       rate.NewLimiter(requestsPerSecond, requestsPerSecond),
		hookFaults:    make(map[[2]string]HookFault),
		putTemplateOp: shard.NewChange(s, "put-template", putTemplate),
		deleteTemplateOp: shard.NewChange(s, "delete-template",
			func(tx *shard.Tx, _ struct{}) error {
				if templates.Get(tx) == nil {
					return iot.Missing("template", tx.Key)
				}
				templates.Put(tx, nil)
				return nil
			}),
	}
}

// Purge removes the templates of a tenant.
func (p *Provisioning) Purge(c iot.Call) error { return templates.Purge(p.shards, c, nil) }

// putTemplate is the function of putTemplateOp.
func putTemplate(tx *shard.Tx, in *NewTemplate) error {
	t := templates.Get(tx)
	switch {
	case t == nil && in.Body == "":
		return iot.Missing("template", tx.Key)
	case t == nil:
		t = &template{Body: in.Body, Created: tx.Now.Unix()}
	case in.Body != "":
		return iot.Exists.Errorf("the template %s exists", tx.Key)
	}
	t.Description = *cmp.Or(in.Description, &t.Description)
	t.Enabled = *cmp.Or(in.Enabled, &t.Enabled)
	t.Role = cmp.Or(in.Role, t.Role)
	t.Hook = cmp.Or(in.Hook, t.Hook)
	t.Updated = tx.Now.Unix()
	if in.RemoveHook {
		t.Hook = nil
	}
	templates.Put(tx, t)
	return nil
}

// checkHook returns an error if a hook's URL is malformed, or names a host that the tenant may not
// reach. h may be nil.
func (p *Provisioning) checkHook(c iot.Call, h *Hook) error {
	if h == nil {
		return nil
	}
	u, err := url.Parse(h.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return iot.InvalidRequest.Errorf("expected an http or https URL as the targetArn of the hook")
	}
	if err := p.hookPolicy(c.Tenant).Foresee(c, u.Hostname()); err != nil {
		return iot.InvalidRequest.Errorf("the hook: %v", err)
	}
	return nil
}

// CreateProvisioningTemplate checks the template as far as it can without parameters.
func (p *Provisioning) CreateProvisioningTemplate(c iot.Call, in *NewTemplate) (iot.Object, error) {
	b, err := parseBody(in.Body)
	if err == nil {
		err = b.checkPolicies()
	}
	if cmp.Or(in.Type, fleetProvisioning) != fleetProvisioning {
		err = iot.InvalidRequest.Errorf("Unio has only the type %s", fleetProvisioning)
	}
	var failure iot.FirstError
	failure.Add(iot.TemplateName.Check(in.Name))
	failure.Add(err)
	failure.Add(p.checkHook(c, in.Hook))
	if err := failure.Err(); err != nil {
		return nil, err
	}
	return iot.Object{
		"templateName": in.Name, "templateArn": templateARN(in.Name), "defaultVersionId": 1,
	}, p.putTemplateOp.Do(c, in.Name, in)
}

func templateARN(name string) string { return iot.ARN("provisioningtemplate/" + name) }

// UpdateProvisioningTemplate changes all but the body.
func (p *Provisioning) UpdateProvisioningTemplate(
	c iot.Call, in *TemplateChange,
) (iot.Object, error) {
	if err := p.checkHook(c, in.Hook); err != nil {
		return nil, err
	}
	return nil, p.putTemplateOp.Do(c, in.Name, &NewTemplate{TemplateChange: *in})
}

func (t *template) summary(name string) iot.Object {
	return iot.Object{
		"templateName": name, "templateArn": templateARN(name), "enabled": t.Enabled,
		"creationDate": t.Created, "lastModifiedDate": t.Updated, "type": fleetProvisioning,
	}.With("description", t.Description)
}

// DescribeProvisioningTemplate returns a template.
func (p *Provisioning) DescribeProvisioningTemplate(
	c iot.Call, in *TemplateName,
) (iot.Object, error) {
	t, err := templates.Require(p.shards, c, "template", in.Name)
	if err != nil {
		return nil, err
	}
	o := t.summary(in.Name).With("templateBody", t.Body).With("provisioningRoleArn", t.Role)
	if t.Hook != nil {
		o["preProvisioningHook"] = t.Hook
	}
	return o.With("defaultVersionId", 1), nil
}

// ListProvisioningTemplates returns templates in the order of their names.
func (p *Provisioning) ListProvisioningTemplates(c iot.Call, in *iot.Page) (iot.Object, error) {
	items, next, err := templates.List(p.shards, c, "", *in,
		shard.Items(func(name string, t *template) any { return t.summary(name) }))
	return iot.Object{"templates": items}.With("nextToken", next), err
}

// DeleteProvisioningTemplate deletes a template.
func (p *Provisioning) DeleteProvisioningTemplate(
	c iot.Call, in *TemplateName,
) (iot.Object, error) {
	p.recordHookResult(c.Tenant, in.Name, nil)
	return nil, p.deleteTemplateOp.Do(c, in.Name, struct{}{})
}
