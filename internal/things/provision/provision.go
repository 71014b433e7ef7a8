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

// perSecond bounds the MQTT requests to one node. Further ones wait.
const perSecond = 200

type template struct {
	Body        string `json:"body"`
	Description string `json:"description,omitempty"`
	Enabled     bool   `json:"enabled"`
	Role        string `json:"role,omitempty"`
	Hook        *Hook  `json:"hook,omitempty"`
	Created     int64  `json:"created"`
	Updated     int64  `json:"updated"`
}

// Hook has a URL where AWS has the ARN of a Lambda function.
type Hook struct {
	URL     string `json:"targetArn"`
	Version string `json:"payloadVersion,omitempty"`
}

// TemplateName is the input of the operations that need only the name of a template.
type TemplateName struct {
	Name string `json:"templateName"`
}

// TemplateChange is the input of UpdateProvisioningTemplate. The role has no meaning.
type TemplateChange struct {
	TemplateName
	Description *string `json:"description"`
	Enabled     *bool   `json:"enabled"`
	Role        string  `json:"provisioningRoleArn"`
	Hook        *Hook   `json:"preProvisioningHook"`
	RemoveHook  bool    `json:"removePreProvisioningHook"`
}

// NewTemplate is the input of CreateProvisioningTemplate.
type NewTemplate struct {
	TemplateChange
	Body string `json:"templateBody"`
	Type string `json:"type"`
}

const fleetProvisioning = "FLEET_PROVISIONING"

// Provisioning has the operations, under AWS's names.
type Provisioning struct {
	log      *slog.Logger
	s        *shard.Service
	registry *registry.Registry
	reach    func(tenant string) reach.Policy
	limiter  *rate.Limiter

	put    shard.Change[*NewTemplate] // without a body it changes one
	remove shard.Change[struct{}]

	mu     sync.Mutex
	faults map[[2]string]HookFault // by tenant and template
}

// New adds the operations. hosts says where the hooks of a tenant may be.
func New(
	log *slog.Logger, s *shard.Service, r *registry.Registry, hosts func(string) reach.Policy,
) *Provisioning {
	return &Provisioning{
		log: log, s: s, registry: r, reach: hosts, limiter: rate.NewLimiter(perSecond, perSecond),
		faults: make(map[[2]string]HookFault),
		put:    shard.NewChange(s, "put-template", put),
		remove: shard.NewChange(s, "delete-template", func(tx *shard.Tx, _ struct{}) error {
			if templates.Get(tx) == nil {
				return iot.Missing("template", tx.Key)
			}
			templates.Put(tx, nil)
			return nil
		}),
	}
}

// Purge removes the templates of a tenant.
func (p *Provisioning) Purge(c iot.Call) error { return templates.Purge(p.s, c, nil) }

func put(tx *shard.Tx, in *NewTemplate) error {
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
	t.Enabled, t.Role = *cmp.Or(in.Enabled, &t.Enabled), cmp.Or(in.Role, t.Role)
	if t.Hook, t.Updated = cmp.Or(in.Hook, t.Hook), tx.Now.Unix(); in.RemoveHook {
		t.Hook = nil
	}
	templates.Put(tx, t)
	return nil
}

func (p *Provisioning) checkHook(c iot.Call, h *Hook) error {
	if h == nil {
		return nil
	}
	u, err := url.Parse(h.URL)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" {
		return iot.InvalidRequest.Errorf("expected an http or https URL as the targetArn of the hook")
	}
	if err := p.reach(c.Tenant).Foresee(c, u.Hostname()); err != nil {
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
	if err = cmp.Or(iot.TemplateName.Check(in.Name), err, p.checkHook(c, in.Hook)); err != nil {
		return nil, err
	}
	return iot.Object{
		"templateName": in.Name, "templateArn": templateARN(in.Name), "defaultVersionId": 1,
	}, p.put.Do(c, in.Name, in)
}

func templateARN(name string) string { return iot.ARN("provisioningtemplate/" + name) }

// UpdateProvisioningTemplate changes all but the body.
func (p *Provisioning) UpdateProvisioningTemplate(
	c iot.Call, in *TemplateChange,
) (iot.Object, error) {
	if err := p.checkHook(c, in.Hook); err != nil {
		return nil, err
	}
	return nil, p.put.Do(c, in.Name, &NewTemplate{TemplateChange: *in})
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
	t, err := templates.Need(p.s, c, "template", in.Name)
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
	items, next, err := templates.List(p.s, c, "", *in,
		shard.Items(func(name string, t *template) any { return t.summary(name) }))
	return iot.Object{"templates": items}.With("nextToken", next), err
}

// DeleteProvisioningTemplate deletes a template.
func (p *Provisioning) DeleteProvisioningTemplate(
	c iot.Call, in *TemplateName,
) (iot.Object, error) {
	p.noteHook(c.Tenant, in.Name, nil)
	return nil, p.remove.Do(c, in.Name, struct{}{})
}
