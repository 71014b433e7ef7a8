package awsiot

import (
	"context"
	"strings"
)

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
	var hookErr error
	switch {
	case !isLambda(template.child(hook)):
	case own.child(hook) != nil && !isLambda(own.child(hook)):
		// The operator has replaced the Lambda function by a URL.
		template[hook] = own[hook]
	case template.flag("enabled"):
		template["enabled"] = false
		hookErr = errLambdaHook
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
	} else {
		err = m.target.do(ctx, importTemplate.request(name).withJSON(body))
	}
	if err != nil && own != nil {
		disable := updateTemplate.request(name).withJSON(object{"enabled": false})
		return m.keepOld(ctx, err, "the old template, disabled", disable)
	}
	if err != nil {
		return err
	}
	m.report.count(kindTemplates, o)
	var result parts
	result.add(m.leaveIfRefused(kindTemplates, name, hookErr))
	result.add(m.copyTags(ctx, template.text("templateArn")))
	return result.err
}

const errLambdaHook = uncopyable("its hook is a Lambda function, so it is copied but not enabled; " +
	"give the hook a URL with UpdateProvisioningTemplate, and run again")

func isLambda(hook object) bool { return strings.HasPrefix(hook.text("targetArn"), "arn:") }

func (m *migration) removeTemplate(ctx context.Context, name string) error {
	return m.write(ctx, deleteTemplate.request(name))
}
