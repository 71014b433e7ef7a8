package awsiot

func control(name, pattern string) operation { return operation{name, pattern, false} }

func data(name, pattern string) operation { return operation{name, pattern, true} }

// The lists that a migration reads on both sides.
var (
	listThings = listing{control("ListThings", "GET /things"), "things", "thingName", byToken}
	listTypes  = listing{
		control("ListThingTypes", "GET /thing-types"), "thingTypes", "thingTypeName", byToken,
	}
	listGroups = listing{
		control("ListThingGroups", "GET /thing-groups"), "thingGroups", "groupName", byToken,
	}
	listMembers = listing{
		control("ListThingsInThingGroup", "GET /thing-groups/{}/things"), "things", "name", byToken,
	}
	listPrincipals = listing{
		control("ListThingPrincipalsV2", "GET /things/{}/principals-v2"),
		"thingPrincipalObjects", "principal", byToken,
	}
	listThingsOfPrincipal = listing{
		control("ListPrincipalThings", "GET /principals/things"), "things", "name", byToken,
	}
	listCertificates = listing{
		control("ListCertificates", "GET /certificates"), "certificates", "certificateId", byMarker,
	}
	listCAs = listing{
		control("ListCACertificates", "GET /cacertificates"),
		"certificates", "certificateId", byMarker,
	}
	listPolicies = listing{
		control("ListPolicies", "GET /policies"), "policies", "policyName", byMarker,
	}
	listPolicyVersions = listing{
		control("ListPolicyVersions", "GET /policies/{}/version"),
		"policyVersions", "versionId",
		paging{},
	}
	listTargets = listing{
		control("ListTargetsForPolicy", "POST /policy-targets/{}"), "targets", "arn", byMarker,
	}
	listAttachedPolicies = listing{
		control("ListAttachedPolicies", "POST /attached-policies/{}"),
		"policies", "policyName", byMarker,
	}
	listTemplates = listing{
		control("ListProvisioningTemplates", "GET /provisioning-templates"),
		"templates", "templateName", byToken,
	}
	listRules = listing{control("ListTopicRules", "GET /rules"), "rules", "ruleName", byToken}
	listTags  = listing{
		control("ListTagsForResource", "GET /tags"), "tags", "Key",
		paging{token: "nextToken", next: "nextToken"},
	}
	listShadows = listing{
		data("ListNamedShadowsForThing", "GET /api/things/shadow/ListNamedShadowsForThing/{}"),
		"results", "name",
		paging{"nextToken", "nextToken", "pageSize", "100"},
	}
	listRetained = listing{
		data("ListRetainedMessages", "GET /retainedMessage"), "retainedTopics", "topic",
		paging{"nextToken", "nextToken", "maxResults", "200"},
	}
)

// The operations that read one object, on both sides.
var (
	describeEndpoint    = control("DescribeEndpoint", "GET /endpoint")
	describeThing       = control("DescribeThing", "GET /things/{}")
	describeType        = control("DescribeThingType", "GET /thing-types/{}")
	describeGroup       = control("DescribeThingGroup", "GET /thing-groups/{}")
	describeCertificate = control("DescribeCertificate", "GET /certificates/{}")
	describeCA          = control("DescribeCACertificate", "GET /cacertificate/{}")
	describeTemplate    = control("DescribeProvisioningTemplate", "GET /provisioning-templates/{}")
	getPolicy           = control("GetPolicy", "GET /policies/{}")
	getPolicyVersion    = control("GetPolicyVersion", "GET /policies/{}/version/{}")
	getTopicRule        = control("GetTopicRule", "GET /rules/{}")
	getShadow           = data("GetThingShadow", "GET /things/{}/shadow")
	getRetained         = data("GetRetainedMessage", "GET /retainedMessage/{}")
)

// The operations that are sent only to Unio.
var (
	createThing     = control("CreateThing", "POST /things/{}")
	updateThing     = control("UpdateThing", "PATCH /things/{}")
	deleteThing     = control("DeleteThing", "DELETE /things/{}")
	attachPrincipal = control("AttachThingPrincipal", "PUT /things/{}/principals")
	detachPrincipal = control("DetachThingPrincipal", "DELETE /things/{}/principals")

	createType    = control("CreateThingType", "POST /thing-types/{}")
	updateType    = control("UpdateThingType", "PATCH /thing-types/{}")
	deprecateType = control("DeprecateThingType", "POST /thing-types/{}/deprecate")
	deleteType    = control("DeleteThingType", "DELETE /thing-types/{}")

	createGroup  = control("CreateThingGroup", "POST /thing-groups/{}")
	updateGroup  = control("UpdateThingGroup", "PATCH /thing-groups/{}")
	deleteGroup  = control("DeleteThingGroup", "DELETE /thing-groups/{}")
	addMember    = control("AddThingToThingGroup", "PUT /thing-groups/addThingToThingGroup")
	removeMember = control("RemoveThingFromThingGroup",
		"PUT /thing-groups/removeThingFromThingGroup")

	registerCertificate = control("RegisterCertificate", "POST /certificate/register")
	registerWithoutCA   = control("RegisterCertificateWithoutCA",
		"POST /certificate/register-no-ca")
	updateCertificate = control("UpdateCertificate", "PUT /certificates/{}")
	deleteCertificate = control("DeleteCertificate", "DELETE /certificates/{}")
	importCA          = control("ImportCACertificate", "POST /unio/import/cacertificate")
	updateCA          = control("UpdateCACertificate", "PUT /cacertificate/{}")
	deleteCA          = control("DeleteCACertificate", "DELETE /cacertificate/{}")

	importPolicy        = control("ImportPolicy", "PUT /unio/import/policies/{}")
	deletePolicy        = control("DeletePolicy", "DELETE /policies/{}")
	deletePolicyVersion = control("DeletePolicyVersion", "DELETE /policies/{}/version/{}")
	attachPolicy        = control("AttachPolicy", "PUT /target-policies/{}")
	detachPolicy        = control("DetachPolicy", "POST /target-policies/{}")

	importTemplate = control("ImportProvisioningTemplate", "PUT /unio/import/templates/{}")
	updateTemplate = control("UpdateProvisioningTemplate", "PATCH /provisioning-templates/{}")
	deleteTemplate = control("DeleteProvisioningTemplate", "DELETE /provisioning-templates/{}")

	checkRule   = control("CheckTopicRule", "POST /unio/check/rules/{}")
	createRule  = control("CreateTopicRule", "POST /rules/{}")
	replaceRule = control("ReplaceTopicRule", "PATCH /rules/{}")
	disableRule = control("DisableTopicRule", "POST /rules/{}/disable")
	deleteRule  = control("DeleteTopicRule", "DELETE /rules/{}")

	tagResource   = control("TagResource", "POST /tags")
	untagResource = control("UntagResource", "POST /untag")

	importShadow = control("ImportThingShadow", "PUT /unio/import/shadows/{}")
	publish      = data("Publish", "POST /topics/{}")
)
