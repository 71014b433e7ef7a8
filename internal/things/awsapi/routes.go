package awsapi

import "slices"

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

// routes returns all operations.
func (v *Services) routes() []route {
	return v.withTags(slices.Concat(
		v.thingRoutes(),
		v.principalRoutes(),
		v.policyRoutes(),
		v.jobRoutes(),
		v.streamRoutes(),
		v.provisioningRoutes(),
		v.ruleRoutes(),
		v.dataRoutes(),
		v.importRoutes(),
	))
}
