package awsapi

import (
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/things/provision"
)

// provisioningRoutes returns the operations on provisioning templates.
func (v *Services) provisioningRoutes() []route {
	p := v.Provisioning
	return []route{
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
		{
			"CreateProvisioningTemplateVersion",
			"POST /provisioning-templates/{templateName}/versions",
			template, controlPlane, callHandler(p.CreateProvisioningTemplateVersion),
		},
		{
			"ListProvisioningTemplateVersions",
			"GET /provisioning-templates/{templateName}/versions",
			template, controlPlane, callHandler(p.ListProvisioningTemplateVersions),
		},
		{
			"DescribeProvisioningTemplateVersion",
			"GET /provisioning-templates/{templateName}/versions/{versionId}",
			template, controlPlane, callHandler(p.DescribeProvisioningTemplateVersion),
		},
		{
			"DeleteProvisioningTemplateVersion",
			"DELETE /provisioning-templates/{templateName}/versions/{versionId}",
			template, controlPlane, callHandler(p.DeleteProvisioningTemplateVersion),
		},
		{"RegisterThing", "POST /things", all, controlPlane, requestHandler(v.registerThing)},
	}
}

func (v *Services) registerThing(r *request, in *provision.Registration) (any, error) {
	return v.Provisioning.RegisterThing(r.Call, in, func(thing string) error {
		return login.MayCall(r.client, []string{all, "thing/" + thing}, "iot:RegisterThing")
	})
}
