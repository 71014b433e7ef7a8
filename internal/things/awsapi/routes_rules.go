package awsapi

const rule = "rule/{ruleName}"

// ruleRoutes returns the operations on topic rules.
func (v *Services) ruleRoutes() []route {
	r := v.Rules
	return []route{
		{
			"CreateTopicRule", "POST /rules/{ruleName}", rule, controlPlane,
			withBodyAs("topicRulePayload", callHandler(r.CreateTopicRule)),
		},
		{
			"ReplaceTopicRule", "PATCH /rules/{ruleName}", rule, controlPlane,
			withBodyAs("topicRulePayload", callHandler(r.ReplaceTopicRule)),
		},
		{"GetTopicRule", "GET /rules/{ruleName}", rule, controlPlane, callHandler(r.GetTopicRule)},
		{"ListTopicRules", "GET /rules", all, controlPlane, callHandler(r.ListTopicRules)},
		{
			"DeleteTopicRule", "DELETE /rules/{ruleName}", rule, controlPlane,
			callHandler(r.DeleteTopicRule),
		},
		{
			"EnableTopicRule", "POST /rules/{ruleName}/enable", rule, controlPlane,
			callHandler(r.EnableTopicRule),
		},
		{
			"DisableTopicRule", "POST /rules/{ruleName}/disable", rule, controlPlane,
			callHandler(r.DisableTopicRule),
		},
	}
}
