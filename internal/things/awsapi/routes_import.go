package awsapi

// importRoutes returns the operations that AWS does not have, with which unio migrate copies what
// AWS's own operations cannot set.
func (v *Services) importRoutes() []route {
	return []route{
		{
			"ImportThingShadow", "PUT /unio/import/shadows/{thingName}", shadowResource,
			controlPlane, callHandler(v.Shadows.ImportThingShadow),
		},
		{
			"ImportPolicy", "PUT /unio/import/policies/{policyName}", policy, controlPlane,
			callHandler(v.Registry.ImportPolicy),
		},
		{
			"ImportCACertificate", "POST /unio/import/cacertificate", all, controlPlane,
			callHandler(v.Registry.ImportCACertificate),
		},
		{
			"ImportProvisioningTemplate", "PUT /unio/import/templates/{templateName}", template,
			controlPlane, callHandler(v.Provisioning.ImportProvisioningTemplate),
		},
		{
			"CheckTopicRule", "POST /unio/check/rules/{ruleName}", rule, controlPlane,
			withBodyAs("topicRulePayload", callHandler(v.Rules.CheckTopicRule)),
		},
	}
}
