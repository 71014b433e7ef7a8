package registry_test

import (
	"testing"

	"github.com/uniomq/unio/internal/testkit/thingstest"
	"github.com/uniomq/unio/internal/things/iot"
)

func TestVersionsOfAPolicy(t *testing.T) {
	t.Parallel()
	const add = `
		CreatePolicyVersion {$P,$DOCUMENT}`
	scripts(t, `CreatePolicy {$P,$DOCUMENT} -> {"policyVersionId":"1"}`, map[string]string{
		"a creation again": `
			CreatePolicy {$P,$DOCUMENT} -> ResourceAlreadyExists
			ListPolicyVersions {$P}
				-> {"policyVersions":[{"versionId":"1","isDefaultVersion":true}]}`,
		"a new version is not the default": add + `
				-> {"policyVersionId":"2","isDefaultVersion":false}
			GetPolicy {$P} -> {"defaultVersionId":"1"}`,
		"a new version as the default": `
			CreatePolicyVersion {$P,"setAsDefault":true,"policyDocument":$OTHER}
			GetPolicy {$P} -> {"defaultVersionId":"2","policyDocument":$OTHER}
			GetPolicy {$P,"policyVersionId":"1"} -> {"isDefaultVersion":false,$DOCUMENT}`,
		"the default moves": add + `
			SetDefaultPolicyVersion {$P,"policyVersionId":"2"}
			ListPolicyVersions {$P} -> {"policyVersions":[
				{"versionId":"1","isDefaultVersion":false},
				{"versionId":"2","isDefaultVersion":true}]}`,
		"the default is not deleted": add + `
			DeletePolicyVersion {$P,"policyVersionId":"1"} -> DeleteConflict
			GetPolicy {$P} -> {"policyVersionId":"1"}
			SetDefaultPolicyVersion {$P,"policyVersionId":"2"}
			DeletePolicyVersion {$P,"policyVersionId":"1"}
			GetPolicy {$P,"policyVersionId":"1"} -> ResourceNotFound`,
		"at most 5 versions, whose ids are not used again": numbered(4, add, "") +
			add + ` -> VersionsLimitExceeded
			DeletePolicyVersion {$P,"policyVersionId":"5"}` + add + ` -> {"policyVersionId":"6"}`,
		"what does not exist": `
			SetDefaultPolicyVersion {$P,"policyVersionId":"2"} -> ResourceNotFound
			DeletePolicyVersion {$P,"policyVersionId":"2"} -> ResourceNotFound
			CreatePolicyVersion {"policyName":"x",$DOCUMENT} -> ResourceNotFound
			DeletePolicy {"policyName":"x"} -> ResourceNotFound
			GetPolicy {$P} -> {"defaultVersionId":"1"}`,
		"a malformed document": `
			CreatePolicyVersion {$P,"policyDocument":"{}"} -> MalformedPolicy
			CreatePolicy {"policyName":"q","policyDocument":"{"} -> MalformedPolicy
			ListPolicies {} -> {"policies":[{$P}]}` + add + ` -> {"policyVersionId":"2"}`,
		"further versions prevent the deletion": add + `
			DeletePolicy {$P} -> DeleteConflict
			DeletePolicyVersion {$P,"policyVersionId":"2"}
			DeletePolicy {$P}
			GetPolicy {$P} -> ResourceNotFound
			CreatePolicy {$P,$DOCUMENT} -> {"policyVersionId":"1"}`,
	})
}

func TestAttachmentsOfPolicies(t *testing.T) {
	t.Parallel()
	const (
		attach = `
			AttachPolicy {$P,"target":"$WHO"}`
		detach = `
			DetachPolicy {$P,"target":"$WHO"}`
		attached = `
			ListTargetsForPolicy {$P} -> {"targets":["$WHO"]}
			ListAttachedPolicies {"target":"$WHO"} -> {"policies":[{$P}]}`
		detached = `
			ListTargetsForPolicy {$P} -> {"targets":[]}
			ListAttachedPolicies {"target":"$WHO"} -> {"policies":[]}`
		deletion = `
			DeletePolicy {$P}`
	)
	for name, script := range map[string]string{
		"attached twice": attach + attach + attached,
		"detached twice": attach + attach + detach + detached + detach,
		"in use":         attach + deletion + " -> DeleteConflict" + attached + detach + deletion,
		"what does not exist": `
			AttachPolicy {"policyName":"x","target":"$WHO"} -> ResourceNotFound
			AttachPolicy {$P,"target":"cert/x"} -> ResourceNotFound
			AttachPolicy {$P,"target":"thinggroup/x"} -> ResourceNotFound
			AttachPolicy {$P,"target":"thing/a"} -> InvalidRequest` + detached,
		"at most 10 policies of a target": numbered(10, `CreatePolicy {"policyName":"p#",$DOCUMENT}
			AttachPolicy {"policyName":"p#","target":"$WHO"}`, "\n") + attach + ` -> LimitExceeded
			ListTargetsForPolicy {$P} -> {"targets":[]}`,
	} {
		for _, kind := range append([]string{"thinggroup"}, principalKinds...) {
			run(t, name+" "+kind, func(s *thingstest.Site) {
				target := "thinggroup/g"
				if kind != "thinggroup" {
					target = newPrincipal(s, kind)
				}
				s.Define("$WHO", iot.ARN(target))
				s.Script("CreateThingGroup {$G}\nCreatePolicy {$P,$DOCUMENT}\n%s", script)
			})
		}
	}
	run(t, "a group inherits from its ancestors", func(s *thingstest.Site) {
		s.Script(`CreateThingGroup {$G}
			CreateThingGroup {"thingGroupName":"h","parentGroupName":"g"}
			CreatePolicy {$P,$DOCUMENT}
			AttachPolicy {$P,"target":"thinggroup/g"}
			ListAttachedPolicies {"target":"thinggroup/h"} -> {"policies":[]}
			ListAttachedPolicies {"target":"thinggroup/h","recursive":true} -> {"policies":[{$P}]}`)
	})
}
