package awsiot

import "context"

// templateMembers are the members of a provisioning template that are copied, besides its hook.
var templateMembers = []string{
	"description", "templateBody", "enabled", "provisioningRoleArn", "type",
}

// copyTemplate copies the default version of a provisioning template.
func (m *migration) copyTemplate(ctx context.Context, name string, _ object) error {
	template, err := m.source.get(ctx, describeTemplate.request(name))
	if err != nil {
		return err
	}
	own, err := m.target.find(ctx, describeTemplate.request(name))
	if err != nil {
		return err
	}
	const hook = "preProvisioningHook"
	if len(template.pick(hook)) > 0 && len(own.pick(hook)) > 0 {
		// The operator has replaced AWS's Lambda function by a URL.
		template[hook] = own[hook]
	}
	members := append([]string{hook}, templateMembers...)
	o := changed
	if own == nil {
		o = created
	}
	body := template.pick(members...)
	body["dryRun"] = m.DryRun
	if own != nil && own.hasSame(template, members...) {
		o = unchanged
	} else if err := m.target.do(ctx, importTemplate.request(name).withJSON(body)); err != nil {
		return err
	}
	m.report.count(kindTemplates, o)
	return m.copyTags(ctx, template.text("templateArn"))
}

func (m *migration) removeTemplate(ctx context.Context, name string) error {
	return m.write(ctx, deleteTemplate.request(name))
}
