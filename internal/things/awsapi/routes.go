package awsapi

import (
	"slices"

	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/shadow"
)

// The resources of the operations.
const (
	all         = "*"
	thing       = "thing/{thingName}"
	thingType   = "thingtype/{thingTypeName}"
	group       = "thinggroup/{thingGroupName}"
	certificate = "cert/{certificateId}"
	principal   = "{principal}"
	policy      = "policy/{policyName}"
	target      = "{target}"
	job         = "job/{jobId}"
	template    = "provisioningtemplate/{templateName}"
	aShadow     = "thing/{thingName}/{name}"
	aTopic      = "topic/{topic}"
)

func (v *Services) routes() []route {
	return slices.Concat(v.registryRoutes(), v.fleetRoutes(), v.dataRoutes())
}

func (v *Services) registryRoutes() []route {
	r := v.Registry
	return []route{
		{"CreateThing", "POST /things/{thingName}", thing, control, of(r.CreateThing)},
		{"DescribeThing", "GET /things/{thingName}", thing, control, of(r.DescribeThing)},
		{"UpdateThing", "PATCH /things/{thingName}", thing, control, of(r.UpdateThing)},
		{"DeleteThing", "DELETE /things/{thingName}", thing, control, of(r.DeleteThing)},
		{"ListThings", "GET /things", all, control, of(r.ListThings)},
		{
			"AttachThingPrincipal", "PUT /things/{thingName}/principals",
			principal, control, of(r.AttachThingPrincipal),
		},
		{
			"DetachThingPrincipal", "DELETE /things/{thingName}/principals",
			principal, control, of(r.DetachThingPrincipal),
		},
		{
			"ListThingPrincipals", "GET /things/{thingName}/principals",
			thing, control, of(r.ListThingPrincipals),
		},
		{
			"ListPrincipalThings", "GET /principals/things",
			principal, control, of(r.ListPrincipalThings),
		},
		{
			"CreateThingType", "POST /thing-types/{thingTypeName}",
			thingType, control, of(r.CreateThingType),
		},
		{
			"DescribeThingType", "GET /thing-types/{thingTypeName}",
			thingType, control, of(r.DescribeThingType),
		},
		{"ListThingTypes", "GET /thing-types", all, control, of(r.ListThingTypes)},
		{
			"DeprecateThingType", "POST /thing-types/{thingTypeName}/deprecate",
			thingType, control, of(r.DeprecateThingType),
		},
		{
			"DeleteThingType", "DELETE /thing-types/{thingTypeName}",
			thingType, control, of(r.DeleteThingType),
		},
		{
			"CreateThingGroup", "POST /thing-groups/{thingGroupName}",
			group, control, of(r.CreateThingGroup),
		},
		{
			"DescribeThingGroup", "GET /thing-groups/{thingGroupName}",
			group, control, of(r.DescribeThingGroup),
		},
		{
			"UpdateThingGroup", "PATCH /thing-groups/{thingGroupName}",
			group, control, of(r.UpdateThingGroup),
		},
		{
			"DeleteThingGroup", "DELETE /thing-groups/{thingGroupName}",
			group, control, of(r.DeleteThingGroup),
		},
		{"ListThingGroups", "GET /thing-groups", all, control, of(r.ListThingGroups)},
		{
			"AddThingToThingGroup", "PUT /thing-groups/addThingToThingGroup",
			group, control, of(r.AddThingToThingGroup),
		},
		{
			"RemoveThingFromThingGroup", "PUT /thing-groups/removeThingFromThingGroup",
			group, control, of(r.RemoveThingFromThingGroup),
		},
		{
			"ListThingsInThingGroup", "GET /thing-groups/{thingGroupName}/things",
			group, control, of(r.ListThingsInThingGroup),
		},
		{
			"ListThingGroupsForThing", "GET /things/{thingName}/thing-groups",
			thing, control, of(r.ListThingGroupsForThing),
		},
		{
			"CreateKeysAndCertificate", "POST /keys-and-certificate",
			all, control, of(r.CreateKeysAndCertificate),
		},
		{
			"CreateCertificateFromCsr", "POST /certificates",
			all, control, of(r.CreateCertificateFromCsr),
		},
		{
			"RegisterCertificate", "POST /certificate/register",
			all, control, of(r.RegisterCertificate),
		},
		{
			"RegisterCertificateWithoutCA", "POST /certificate/register-no-ca",
			all, control, of(r.RegisterCertificate),
		},
		{
			"DescribeCertificate", "GET /certificates/{certificateId}",
			certificate, control, of(r.DescribeCertificate),
		},
		{
			"UpdateCertificate", "PUT /certificates/{certificateId}",
			certificate, control, of(r.UpdateCertificate),
		},
		{
			"DeleteCertificate", "DELETE /certificates/{certificateId}",
			certificate, control, of(r.DeleteCertificate),
		},
		{"ListCertificates", "GET /certificates", all, control, of(r.ListCertificates)},
		{"CreatePolicy", "POST /policies/{policyName}", policy, control, of(r.CreatePolicy)},
		{"GetPolicy", "GET /policies/{policyName}", policy, control, of(r.GetPolicy)},
		{"ListPolicies", "GET /policies", all, control, of(r.ListPolicies)},
		{"DeletePolicy", "DELETE /policies/{policyName}", policy, control, of(r.DeletePolicy)},
		{
			"CreatePolicyVersion", "POST /policies/{policyName}/version",
			policy, control, of(r.CreatePolicyVersion),
		},
		{
			"GetPolicyVersion", "GET /policies/{policyName}/version/{policyVersionId}",
			policy, control, of(r.GetPolicy),
		},
		{
			"ListPolicyVersions", "GET /policies/{policyName}/version",
			policy, control, of(r.ListPolicyVersions),
		},
		{
			"SetDefaultPolicyVersion", "PATCH /policies/{policyName}/version/{policyVersionId}",
			policy, control, of(r.SetDefaultPolicyVersion),
		},
		{
			"DeletePolicyVersion", "DELETE /policies/{policyName}/version/{policyVersionId}",
			policy, control, of(r.DeletePolicyVersion),
		},
		{"AttachPolicy", "PUT /target-policies/{policyName}", target, control, of(r.AttachPolicy)},
		{
			"DetachPolicy", "POST /target-policies/{policyName}",
			target, control, of(r.DetachPolicy),
		},
		{
			"ListAttachedPolicies", "POST /attached-policies/{target}",
			target, control, of(r.ListAttachedPolicies),
		},
		{
			"ListTargetsForPolicy", "POST /policy-targets/{policyName}",
			policy, control, of(r.ListTargetsForPolicy),
		},
	}
}

func (v *Services) fleetRoutes() []route {
	j, p := v.Jobs, v.Provisioning
	return []route{
		{"CreateJob", "PUT /jobs/{jobId}", job, control, of(j.CreateJob)},
		{"DescribeJob", "GET /jobs/{jobId}", job, control, of(j.DescribeJob)},
		{"GetJobDocument", "GET /jobs/{jobId}/job-document", job, control, of(j.GetJobDocument)},
		{"ListJobs", "GET /jobs", all, control, of(j.ListJobs)},
		{"CancelJob", "PUT /jobs/{jobId}/cancel", job, control, of(j.CancelJob)},
		{"DeleteJob", "DELETE /jobs/{jobId}", job, control, of(j.DeleteJob)},
		{
			"DescribeJobExecution", "GET /things/{thingName}/jobs/{jobId}",
			thing, control, of(j.DescribeJobExecution),
		},
		{
			"ListJobExecutionsForJob", "GET /jobs/{jobId}/things",
			job, control, of(j.ListJobExecutionsForJob),
		},
		{
			"ListJobExecutionsForThing", "GET /things/{thingName}/jobs",
			thing, control, of(j.ListJobExecutionsForThing),
		},
		{
			"CancelJobExecution", "PUT /things/{thingName}/jobs/{jobId}/cancel",
			thing, control, of(j.CancelJobExecution),
		},
		{
			"CreateProvisioningTemplate", "POST /provisioning-templates",
			template, control, of(p.CreateProvisioningTemplate),
		},
		{
			"DescribeProvisioningTemplate", "GET /provisioning-templates/{templateName}",
			template, control, of(p.DescribeProvisioningTemplate),
		},
		{
			"ListProvisioningTemplates", "GET /provisioning-templates",
			all, control, of(p.ListProvisioningTemplates),
		},
		{
			"UpdateProvisioningTemplate", "PATCH /provisioning-templates/{templateName}",
			template, control, of(p.UpdateProvisioningTemplate),
		},
		{
			"DeleteProvisioningTemplate", "DELETE /provisioning-templates/{templateName}",
			template, control, of(p.DeleteProvisioningTemplate),
		},
		{"RegisterThing", "POST /things", all, control, with(v.registerThing)},
		{
			"SearchIndex", "POST /indices/search", "index/AWS_Things", control,
			of(v.Fleet.SearchIndex),
		},
		{"DescribeEndpoint", "GET /endpoint", all, control, with(describeEndpoint)},
	}
}

func (v *Services) dataRoutes() []route {
	const shadows, executions = " /things/{thingName}/shadow", " /things/{thingName}/jobs"
	j := v.Jobs
	return []route{
		{"Publish", "POST /topics/{topic+}", aTopic, data, opaque(with(v.publish))},
		{"GetRetainedMessage", "GET /retainedMessage/{topic+}", aTopic, data, with(v.getRetained)},
		{"ListRetainedMessages", "GET /retainedMessage", all, data, with(v.listRetained)},
		{"GetThingShadow", "GET" + shadows, aShadow, data, v.onShadow(shadow.Get)},
		{"UpdateThingShadow", "POST" + shadows, aShadow, data, v.onShadow(shadow.Update)},
		{"DeleteThingShadow", "DELETE" + shadows, aShadow, data, v.onShadow(shadow.Delete)},
		{
			"ListNamedShadowsForThing", "GET /api/things/shadow/ListNamedShadowsForThing/{thingName}",
			thing, data, of(v.listShadows),
		},
		{
			"DeleteConnection", "DELETE /connections/{clientId}", "client/{clientId}", data,
			of(v.Fleet.DeleteConnection),
		},
		{
			"GetPendingJobExecutions", "GET" + executions, thing, jobsData,
			of(j.GetPendingJobExecutions),
		},
		{
			"StartNextPendingJobExecution", "PUT" + executions + "/$next", thing, jobsData,
			of(j.StartNextPendingJobExecution),
		},
		{
			"DescribeJobExecution", "GET" + executions + "/{jobId}", thing, jobsData,
			of(j.GetExecution),
		},
		{
			"UpdateJobExecution", "POST" + executions + "/{jobId}", thing, jobsData,
			of(j.UpdateJobExecution),
		},
	}
}

func (v *Services) registerThing(r *request, in *provision.Registration) (any, error) {
	return v.Provisioning.RegisterThing(r.Call, in, func(thing string) error {
		return login.MayCall(r.client, []string{all, "thing/" + thing}, "iot:RegisterThing")
	})
}
