package awsapi

// policyRoutes returns the operations on policies.
func (v *Services) policyRoutes() []route {
	r := v.Registry
	return []route{
		{
			"CreatePolicy", "POST /policies/{policyName}", policy, controlPlane,
			callHandler(r.CreatePolicy),
		},
		{"GetPolicy", "GET /policies/{policyName}", policy, controlPlane, callHandler(r.GetPolicy)},
		{"ListPolicies", "GET /policies", all, controlPlane, callHandler(r.ListPolicies)},
		{
			"DeletePolicy", "DELETE /policies/{policyName}", policy, controlPlane,
			callHandler(r.DeletePolicy),
		},
		{
			"CreatePolicyVersion", "POST /policies/{policyName}/version",
			policy, controlPlane, callHandler(r.CreatePolicyVersion),
		},
		{
			"GetPolicyVersion", "GET /policies/{policyName}/version/{policyVersionId}",
			policy, controlPlane, callHandler(r.GetPolicy),
		},
		{
			"ListPolicyVersions", "GET /policies/{policyName}/version",
			policy, controlPlane, callHandler(r.ListPolicyVersions),
		},
		{
			"SetDefaultPolicyVersion", "PATCH /policies/{policyName}/version/{policyVersionId}",
			policy, controlPlane, callHandler(r.SetDefaultPolicyVersion),
		},
		{
			"DeletePolicyVersion", "DELETE /policies/{policyName}/version/{policyVersionId}",
			policy, controlPlane, callHandler(r.DeletePolicyVersion),
		},
		{
			"AttachPolicy", "PUT /target-policies/{policyName}", target, controlPlane,
			callHandler(r.AttachPolicy),
		},
		{
			"DetachPolicy", "POST /target-policies/{policyName}",
			target, controlPlane, callHandler(r.DetachPolicy),
		},
		{
			"ListAttachedPolicies", "POST /attached-policies/{target}",
			target, controlPlane, callHandler(r.ListAttachedPolicies),
		},
		{
			"ListTargetsForPolicy", "POST /policy-targets/{policyName}",
			policy, controlPlane, callHandler(r.ListTargetsForPolicy),
		},
	}
}
