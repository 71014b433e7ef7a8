package provision

import (
	"cmp"
	"slices"

	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/shard"
)

// TemplateImport has the parameters of the API call ImportProvisioningTemplate.
type TemplateImport struct {
	NewTemplate
	// DryRun checks the template, and changes nothing.
	DryRun bool `json:"dryRun"`
}

// ImportProvisioningTemplate creates a template, or replaces all its settings at once. Another text
// becomes a new default version, for which the oldest version may have to go.
func (p *Provisioning) ImportProvisioningTemplate(
	c iot.Call, in *TemplateImport,
) (iot.Object, error) {
	if err := p.checkNewTemplate(c, &in.NewTemplate); err != nil || in.DryRun {
		return nil, err
	}
	return nil, p.importOp.Do(c, in.Name, &in.NewTemplate)
}

// importTemplate is the function of importOp.
func importTemplate(tx *shard.Tx, in *NewTemplate) error {
	t := templates.Get(tx)
	if t == nil {
		return putTemplate(tx, in)
	}
	if err := t.checkType(tx.Key, cmp.Or(in.Type, fleetProvisioning)); err != nil {
		return err
	}
	if t.Body != in.Body {
		if h := t.versions(); len(h.Versions) >= maxVersions {
			h.Versions = slices.Delete(h.Versions, 0, 1)
			templates.Put(tx, t)
		}
		if _, err := addVersion(tx, &NewVersion{Body: in.Body, AsDefault: true}); err != nil {
			return err
		}
	}
	change := in.TemplateChange
	change.Description = cmp.Or(change.Description, new(string))
	change.Enabled = cmp.Or(change.Enabled, new(bool))
	change.RemoveHook = change.Hook == nil
	return putTemplate(tx, &NewTemplate{TemplateChange: change})
}
