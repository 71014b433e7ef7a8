package awsapi

import (
	"slices"

	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
	"github.com/uniomq/unio/internal/things/shadow"
)

// The resources of the operations.
const (
	all            = "*"
	thing          = "thing/{thingName}"
	thingType      = "thingtype/{thingTypeName}"
	group          = "thinggroup/{thingGroupName}"
	certificate    = "cert/{certificateId}"
	principal      = "{principal}"
	policy         = "policy/{policyName}"
	target         = "{target}"
	job            = "job/{jobId}"
	template       = "provisioningtemplate/{templateName}"
	shadowResource = "thing/{thingName}/{name}"
	topicResource  = "topic/{topic}"
)

func (v *Services) routes() []route {
	return slices.Concat(v.registryRoutes(), v.fleetRoutes(), v.dataRoutes())
}

func (v *Services) registryRoutes() []route {
	r := v.Registry
	return []route{
		{
			"CreateThing", "POST /things/{thingName}", thing, controlPlane,
			callHandler(r.CreateThing),
		},
		{
			"DescribeThing", "GET /things/{thingName}", thing, controlPlane,
			callHandler(r.DescribeThing),
		},
		{
			"UpdateThing", "PATCH /things/{thingName}", thing, controlPlane,
			callHandler(r.UpdateThing),
		},
		{
			"DeleteThing", "DELETE /things/{thingName}", thing, controlPlane,
			callHandler(r.DeleteThing),
		},
		{"ListThings", "GET /things", all, controlPlane, callHandler(r.ListThings)},
		{
			"AttachThingPrincipal", "PUT /things/{thingName}/principals",
			principal, controlPlane, callHandler(r.AttachThingPrincipal),
		},
		{
			"DetachThingPrincipal", "DELETE /things/{thingName}/principals",
			principal, controlPlane, callHandler(r.DetachThingPrincipal),
		},
		{
			"ListThingPrincipals", "GET /things/{thingName}/principals",
			thing, controlPlane, callHandler(r.ListThingPrincipals),
		},
		{
			"ListPrincipalThings", "GET /principals/things",
			principal, controlPlane, callHandler(r.ListPrincipalThings),
		},
		{
			"CreateThingType", "POST /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.CreateThingType),
		},
		{
			"DescribeThingType", "GET /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.DescribeThingType),
		},
		{"ListThingTypes", "GET /thing-types", all, controlPlane, callHandler(r.ListThingTypes)},
		{
			"DeprecateThingType", "POST /thing-types/{thingTypeName}/deprecate",
			thingType, controlPlane, callHandler(r.DeprecateThingType),
		},
		{
			"DeleteThingType", "DELETE /thing-types/{thingTypeName}",
			thingType, controlPlane, callHandler(r.DeleteThingType),
		},
		{
			"CreateThingGroup", "POST /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.CreateThingGroup),
		},
		{
			"DescribeThingGroup", "GET /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.DescribeThingGroup),
		},
		{
			"UpdateThingGroup", "PATCH /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.UpdateThingGroup),
		},
		{
			"DeleteThingGroup", "DELETE /thing-groups/{thingGroupName}",
			group, controlPlane, callHandler(r.DeleteThingGroup),
		},
		{"ListThingGroups", "GET /thing-groups", all, controlPlane, callHandler(r.ListThingGroups)},
		{
			"AddThingToThingGroup", "PUT /thing-groups/addThingToThingGroup",
			group, controlPlane, callHandler(r.AddThingToThingGroup),
		},
		{
			"RemoveThingFromThingGroup", "PUT /thing-groups/removeThingFromThingGroup",
			group, controlPlane, callHandler(r.RemoveThingFromThingGroup),
		},
		{
			"ListThingsInThingGroup", "GET /thing-groups/{thingGroupName}/things",
			group, controlPlane, callHandler(r.ListThingsInThingGroup),
		},
		{
			"ListThingGroupsForThing", "GET /things/{thingName}/thing-groups",
			thing, controlPlane, callHandler(r.ListThingGroupsForThing),
		},
		{
			"CreateKeysAndCertificate", "POST /keys-and-certificate",
			all, controlPlane, callHandler(r.CreateKeysAndCertificate),
		},
		{
			"CreateCertificateFromCsr", "POST /certificates",
			all, controlPlane, callHandler(r.CreateCertificateFromCsr),
		},
		{
			"RegisterCertificate", "POST /certificate/register",
			all, controlPlane, callHandler(r.RegisterCertificate),
		},
		{
			"RegisterCertificateWithoutCA", "POST /certificate/register-no-ca",
			all, controlPlane, callHandler(r.RegisterCertificate),
		},
		{
			"DescribeCertificate", "GET /certificates/{certificateId}",
			certificate, controlPlane, callHandler(r.DescribeCertificate),
		},
		{
			"UpdateCertificate", "PUT /certificates/{certificateId}",
			certificate, controlPlane, callHandler(r.UpdateCertificate),
		},
		{
			"DeleteCertificate", "DELETE /certificates/{certificateId}",
			certificate, controlPlane, callHandler(r.DeleteCertificate),
		},
		{
			"ListCertificates", "GET /certificates", all, controlPlane,
			callHandler(r.ListCertificates),
		},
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

func (v *Services) fleetRoutes() []route {
	j := v.Jobs
	p := v.Provisioning
	return []route{
		{"CreateJob", "PUT /jobs/{jobId}", job, controlPlane, callHandler(j.CreateJob)},
		{"DescribeJob", "GET /jobs/{jobId}", job, controlPlane, callHandler(j.DescribeJob)},
		{
			"GetJobDocument", "GET /jobs/{jobId}/job-document", job, controlPlane,
			callHandler(j.GetJobDocument),
		},
		{"ListJobs", "GET /jobs", all, controlPlane, callHandler(j.ListJobs)},
		{"CancelJob", "PUT /jobs/{jobId}/cancel", job, controlPlane, callHandler(j.CancelJob)},
		{"DeleteJob", "DELETE /jobs/{jobId}", job, controlPlane, callHandler(j.DeleteJob)},
		{
			"DescribeJobExecution", "GET /things/{thingName}/jobs/{jobId}",
			thing, controlPlane, callHandler(j.DescribeJobExecution),
		},
		{
			"ListJobExecutionsForJob", "GET /jobs/{jobId}/things",
			job, controlPlane, callHandler(j.ListJobExecutionsForJob),
		},
		{
			"ListJobExecutionsForThing", "GET /things/{thingName}/jobs",
			thing, controlPlane, callHandler(j.ListJobExecutionsForThing),
		},
		{
			"CancelJobExecution", "PUT /things/{thingName}/jobs/{jobId}/cancel",
			thing, controlPlane, callHandler(j.CancelJobExecution),
		},
		{
			"CreateProvisioningTemplate", "POST /provisioning-templates",
			template, controlPlane, callHandler(p.CreateProvisioningTemplate),
		},
		{
			"DescribeProvisioningTemplate", "GET /provisioning-templates/{templateName}",
			template, controlPlane, callHandler(p.DescribeProvisioningTemplate),
		},
		{
			"ListProvisioningTemplates", "GET /provisioning-templates",
			all, controlPlane, callHandler(p.ListProvisioningTemplates),
		},
		{
			"UpdateProvisioningTemplate", "PATCH /provisioning-templates/{templateName}",
			template, controlPlane, callHandler(p.UpdateProvisioningTemplate),
		},
		{
			"DeleteProvisioningTemplate", "DELETE /provisioning-templates/{templateName}",
			template, controlPlane, callHandler(p.DeleteProvisioningTemplate),
		},
		{"RegisterThing", "POST /things", all, controlPlane, requestHandler(v.registerThing)},
		{
			"SearchIndex", "POST /indices/search", "index/AWS_Things", controlPlane,
			callHandler(v.Fleet.SearchIndex),
		},
		{"DescribeEndpoint", "GET /endpoint", all, controlPlane, requestHandler(describeEndpoint)},
	}
}

func (v *Services) dataRoutes() []route {
	const shadows, executions = " /things/{thingName}/shadow", " /things/{thingName}/jobs"
	j := v.Jobs
	return []route{
		{
			"Publish", "POST /topics/{topic+}", topicResource, dataPlane,
			withRawBody(requestHandler(v.publish)),
		},
		{
			"GetRetainedMessage", "GET /retainedMessage/{topic+}", topicResource, dataPlane,
			requestHandler(v.getRetained),
		},
		{
			"ListRetainedMessages", "GET /retainedMessage", all, dataPlane,
			requestHandler(v.listRetained),
		},
		{"GetThingShadow", "GET" + shadows, shadowResource, dataPlane, v.shadowHandler(shadow.Get)},
		{
			"UpdateThingShadow", "POST" + shadows, shadowResource, dataPlane,
			v.shadowHandler(shadow.Update),
		},
		{
			"DeleteThingShadow", "DELETE" + shadows, shadowResource, dataPlane,
			v.shadowHandler(shadow.Delete),
		},
		{
			"ListNamedShadowsForThing", "GET /api/things/shadow/ListNamedShadowsForThing/{thingName}",
			thing, dataPlane, callHandler(v.listShadows),
		},
		{
			"DeleteConnection", "DELETE /connections/{clientId}", "client/{clientId}", dataPlane,
			callHandler(v.Fleet.DeleteConnection),
		},
		{
			"GetPendingJobExecutions", "GET" + executions, thing, jobsDataPlane,
			callHandler(j.GetPendingJobExecutions),
		},
		{
			"StartNextPendingJobExecution", "PUT" + executions + "/$next", thing, jobsDataPlane,
			callHandler(j.StartNextPendingJobExecution),
		},
		{
			"DescribeJobExecution", "GET" + executions + "/{jobId}", thing, jobsDataPlane,
			callHandler(j.GetExecution),
		},
		{
			"UpdateJobExecution", "POST" + executions + "/{jobId}", thing, jobsDataPlane,
			callHandler(j.UpdateJobExecution),
		},
	}
}

func (v *Services) registerThing(r *request, in *provision.Registration) (any, error) {
	return v.Provisioning.RegisterThing(r.Call, in, func(thing string) error {
		return login.MayCall(r.client, []string{all, "thing/" + thing}, "iot:RegisterThing")
	})
}
