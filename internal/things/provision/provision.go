// Package provision gives devices their certificates and registers their things, by templates. That
// is AWS IoT's fleet provisioning by claim, and its just-in-time provisioning.
package provision

import (
	"cmp"
	"log/slog"
	"net/url"
	"strings"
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
	// Body is the JSON text of the default version. See templateBody.
	Body string `json:"body"`
	// History has all versions. It is nil as long as the template has had only its first.
	History *history `json:"history,omitempty"`
	// JustInTime is true for the type JITP, and false for FLEET_PROVISIONING.
	JustInTime bool `json:"jitp,omitempty"`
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
	// URL is the HTTP or HTTPS address of the hook. A template that is not enabled may have the ARN
	// of a Lambda function here, as in AWS.
	URL string `json:"targetArn"`
	// Version is the version of the format of the requests to the hook (payloadVersion). Unio only
	// stores it.
	Version string `json:"payloadVersion,omitempty"`
}

// isLambda reports whether the hook is a Lambda function, which Unio cannot call. h may be nil.
func (h *Hook) isLambda() bool {
	return h != nil && strings.HasPrefix(h.URL, "arn:") && strings.Contains(h.URL, ":lambda:")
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
	// DefaultVersion selects the version that is in force, unless it is 0.
	DefaultVersion int `json:"defaultVersionId,omitempty"`
}

// NewTemplate has the parameters of the API call CreateProvisioningTemplate.
type NewTemplate struct {
	TemplateChange
	// Body is the JSON text of the template.
	Body string `json:"templateBody"`
	// Type is FLEET_PROVISIONING or JITP. Empty means FLEET_PROVISIONING.
	Type string `json:"type"`
}

// The types of templates.
const (
	// fleetProvisioning is for devices that ask for a certificate over MQTT.
	fleetProvisioning = "FLEET_PROVISIONING"
	// justInTime is for devices that connect with a certificate of a registered CA.
	justInTime = "JITP"
)

func (t *template) typeName() string {
	if t.JustInTime {
		return justInTime
	}
	return fleetProvisioning
}

// checkType returns an error if the template has another type. Otherwise a device could bypass a
// hook, or claim what only a CA can vouch for.
func (t *template) checkType(name, wanted string) error {
	if t.typeName() != wanted {
		return iot.InvalidRequest.Errorf("expected a template of the type %s, but %s has the type %s",
			wanted, name, t.typeName())
	}
	return nil
}

// checkUsable returns an error unless the template has a type, and is enabled.
func (t *template) checkUsable(name, wantedType string) error {
	if !t.Enabled {
		return iot.Kind("TemplateDisabled").Errorf("the template %s is not enabled", name)
	}
	return t.checkType(name, wantedType)
}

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
	// addVersionOp adds a version to a template, and returns its id.
	addVersionOp *shard.Op[*NewVersion, int]
	// deleteVersionOp deletes the version with an id.
	deleteVersionOp shard.Change[int]
	// importOp creates a template, or replaces its settings and its default version.
	importOp shard.Change[*NewTemplate]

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
	p := &Provisioning{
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
		addVersionOp:    shard.NewOp(s, "add-template-version", addVersion),
		deleteVersionOp: shard.NewChange(s, "delete-template-version", deleteVersion),
		importOp:        shard.NewChange(s, "import-template", importTemplate),
	}
	r.CheckTemplate = p.checkTemplateOfCA
	r.Provision = p.provisionJustInTime
	return p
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
		t = &template{Body: in.Body, JustInTime: in.Type == justInTime, Created: tx.Now.Unix()}
		// AWS's guide creates such a template without enabling it. Only a CA can put it to use.
		t.Enabled = t.JustInTime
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
	if t.Hook != nil && t.JustInTime {
		return iot.InvalidRequest.Errorf("a template of the type JITP cannot have a hook")
	}
	if t.Hook.isLambda() && t.Enabled {
		return iot.InvalidRequest.Errorf("Unio cannot call the Lambda function of the hook, so the " +
			"template cannot be enabled: give an http or https URL as the targetArn, or leave the " +
			"template disabled until you have one")
	}
	if in.DefaultVersion != 0 {
		if err := t.setDefault(tx.Key, in.DefaultVersion); err != nil {
			return err
		}
	}
	templates.Put(tx, t)
	return nil
}

// checkHook returns an error if a hook's URL is malformed, or names a host that the tenant may not
// reach. h may be nil.
func (p *Provisioning) checkHook(c iot.Call, h *Hook) error {
	if h == nil || h.isLambda() {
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

// checkBody checks the text of a template as far as it can without parameters.
func (p *Provisioning) checkBody(text string) error {
	b, err := parseBody(text)
	if err != nil {
		return err
	}
	return b.checkPolicies(p.registry.CheckPolicy)
}

// checkNewTemplate returns the error for a template that would be refused.
func (p *Provisioning) checkNewTemplate(c iot.Call, in *NewTemplate) error {
	var failure iot.FirstError
	failure.Add(iot.TemplateName.Check(in.Name))
	if in.Type != "" && in.Type != fleetProvisioning && in.Type != justInTime {
		failure.Add(iot.InvalidRequest.Errorf("expected the type %s or %s, not %.40q",
			fleetProvisioning, justInTime, in.Type))
	}
	failure.Add(p.checkBody(in.Body))
	failure.Add(p.checkHook(c, in.Hook))
	return failure.Err()
}

// CreateProvisioningTemplate creates a template with its first version.
func (p *Provisioning) CreateProvisioningTemplate(c iot.Call, in *NewTemplate) (iot.Object, error) {
	if err := p.checkNewTemplate(c, in); err != nil {
		return nil, err
	}
	return iot.Object{
		"templateName": in.Name, "templateArn": templateARN(in.Name),
		"defaultVersionId": firstVersion,
	}, p.putTemplateOp.Do(c, in.Name, in)
}

func templateARN(name string) string { return iot.ARN("provisioningtemplate/" + name) }

// UpdateProvisioningTemplate changes the settings of a template, and its default version.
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
		"creationDate": t.Created, "lastModifiedDate": t.Updated, "type": t.typeName(),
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
	return o.With("defaultVersionId", t.versions().DefaultID), nil
}

// ListProvisioningTemplates returns templates in the order of their names.
func (p *Provisioning) ListProvisioningTemplates(c iot.Call, in *iot.Page) (iot.Object, error) {
	items, next, err := templates.List(p.shards, c, "", *in,
		shard.Items(func(name string, t *template) any { return t.summary(name) }))
	return iot.Object{"templates": items}.With("nextToken", next), err
}

// DeleteProvisioningTemplate deletes a template with its versions, unless a CA names it.
func (p *Provisioning) DeleteProvisioningTemplate(
	c iot.Call, in *TemplateName,
) (iot.Object, error) {
	if err := p.checkNotNamedByCA(c, in.Name); err != nil {
		return nil, err
	}
	p.recordHookResult(c.Tenant, in.Name, nil)
	return nil, p.deleteTemplateOp.Do(c, in.Name, struct{}{})
}
