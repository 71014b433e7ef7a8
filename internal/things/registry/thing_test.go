package registry_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/thingstest"
)

// scripts runs each script on a registry of its own, after a common beginning.
func scripts(t *testing.T, beginning string, all map[string]string) {
	t.Helper()
	for name, script := range all {
		run(t, name, func(s *thingstest.Site) { s.Script("%s\n%s", beginning, script) })
	}
}

// run defines short names for the members of requests that most scripts need.
func run(t *testing.T, name string, test func(*thingstest.Site)) {
	t.Helper()
	thingstest.Run(t, name, func(s *thingstest.Site) {
		s.Define("$A", `"thingName":"a"`)
		s.Define("$G", `"thingGroupName":"g"`)
		s.Define("$T", `"thingTypeName":"t"`)
		s.Define("$P", `"policyName":"p"`)
		s.Define("$DOCUMENT", fmt.Sprintf(`"policyDocument":%q`,
			`{"Statement":[{"Effect":"Allow","Action":"iot:*","Resource":"*"}]}`))
		s.Define("$OTHER", fmt.Sprintf("%q",
			`{"Statement":[{"Effect":"Deny","Action":"iot:*","Resource":"*"}]}`))
		test(s)
	})
}

// numbered repeats a text for the numbers 1 to n, which replace each # in it.
func numbered(n int, text, separator string) string {
	all := make([]string, n)
	for i := range all {
		all[i] = strings.ReplaceAll(text, "#", fmt.Sprint(i+1))
	}
	return strings.Join(all, separator)
}

func TestThings(t *testing.T) {
	t.Parallel()
	const create = `CreateThing {$A,"attributePayload":{"attributes":{"x":"1","y":"2"}}}`
	const unchanged = `
		DescribeThing {$A} -> {"version":1,"attributes":{"x":"1","y":"2"}}`
	scripts(t, create, map[string]string{
		"the same creation again": create + unchanged,
		"another creation":        `CreateThing {$A} -> ResourceAlreadyExists` + unchanged,
		"wrong names": `
			CreateThing {"thingName":""} -> InvalidRequest
			CreateThing {"thingName":"a/b"} -> InvalidRequest
			CreateThing {"thingName":"` + strings.Repeat("n", 129) + `"} -> InvalidRequest
			CreateThing {"thingName":"` + strings.Repeat("n", 125) + `:_-"}`,
		"attributes are replaced": `
			UpdateThing {$A,"attributePayload":{"attributes":{"z":"3"}}}
			DescribeThing {$A} -> {"version":2,"attributes":{"x":null,"y":null,"z":"3"}}`,
		"attributes are merged": `
			UpdateThing {$A,"attributePayload":{"merge":true,"attributes":{"x":"","z":"3"}}}
			DescribeThing {$A} -> {"version":2,"attributes":{"x":null,"y":"2","z":"3"}}`,
		"attributes stay without a payload": `
			UpdateThing {$A,"expectedVersion":1}
			DescribeThing {$A} -> {"version":2,"attributes":{"x":"1","y":"2"}}`,
		"at most 50 attributes": `
			UpdateThing {$A,"attributePayload":{"merge":true,"attributes":{` +
			numbered(49, `"n#":"v"`, ",") + `}}} -> InvalidRequest` + unchanged + `
			UpdateThing {$A,"attributePayload":{"attributes":{` +
			numbered(50, `"n#":"v"`, ",") + `}}}`,
		"an update of another version": `
			UpdateThing {$A,"expectedVersion":2,"attributePayload":{}}
				-> VersionConflict` + unchanged,
		"a deletion of another version": `
			CreateThingGroup {$G}
			AddThingToThingGroup {$A,$G}
			DeleteThing {$A,"expectedVersion":2} -> VersionConflict
			ListThingsInThingGroup {$G} -> {"things":["a"]}` + unchanged,
		"a deleted thing": `
			DeleteThing {$A,"expectedVersion":1}
			DescribeThing {$A} -> ResourceNotFound
			UpdateThing {$A} -> ResourceNotFound
			DeleteThing {$A}`,
		"a successor inherits nothing": `
			CreateThingGroup {$G}
			AddThingToThingGroup {$A,$G}
			UpdateThing {$A}
			DeleteThing {$A}
			CreateThing {$A}
			DescribeThing {$A} -> {"version":1,"attributes":{"x":null}}
			ListThingGroupsForThing {$A} -> {"thingGroups":[]}
			ListThingsInThingGroup {$G} -> {"things":[]}`,
		"lists": `
			CreateThing {"thingName":"b","attributePayload":{"attributes":{"x":"12"}}}
			ListThings {} -> {"things":[{$A},{"thingName":"b"}],"nextToken":null}
			ListThings {"maxResults":1} -> {"things":[{$A}]}
			ListThings {"attributeName":"x","attributeValue":"1"} -> {"things":[{$A}]}
			ListThings {"attributeName":"x","attributeValue":"1","usePrefixAttributeValue":true}
				-> {"things":[{$A},{"thingName":"b"}]}`,
	})
}

func TestTypes(t *testing.T) {
	t.Parallel()
	scripts(t, `CreateThingType {$T}`, map[string]string{
		"a creation again": `
			CreateThingType {$T}
			CreateThingType {$T,"thingTypeProperties":{"thingTypeDescription":"d"}}
				-> ResourceAlreadyExists`,
		"a type that does not exist": `
			CreateThing {$A,"thingTypeName":"u"} -> ResourceNotFound
			DeprecateThingType {"thingTypeName":"u"} -> ResourceNotFound`,
		"a thing gets it and loses it": `
			CreateThing {$A}
			UpdateThing {$A,$T}
			UpdateThing {$A}
			ListThings {$T} -> {"things":[{$A,$T}]}
			UpdateThing {$A,"removeThingType":true}
			ListThings {$T} -> {"things":[]}`,
		"no further thing gets a deprecated one": `
			CreateThing {$A,$T}
			CreateThing {"thingName":"b"}
			DeprecateThingType {$T}
			DescribeThingType {$T} -> {"thingTypeMetadata":{"deprecated":true}}
			CreateThing {"thingName":"c",$T} -> InvalidRequest
			UpdateThing {"thingName":"b",$T} -> InvalidRequest
			UpdateThing {$A}
			ListThings {$T} -> {"things":[{$A}]}`,
		"a deprecation is undone": `
			DeprecateThingType {$T}
			DeprecateThingType {$T,"undoDeprecate":true}
			DescribeThingType {$T}
				-> {"thingTypeMetadata":{"deprecated":false,"deprecationDate":null}}
			DeleteThingType {$T} -> InvalidRequest
			CreateThing {$A,$T}`,
		"only a deprecated one without things is deleted": `
			DeleteThingType {$T} -> InvalidRequest
			CreateThing {$A,$T}
			DeprecateThingType {$T}
			DeleteThingType {$T} -> InvalidRequest
			DeleteThing {$A}
			DeleteThingType {$T}
			DescribeThingType {$T} -> ResourceNotFound`,
	})
}

func TestGroups(t *testing.T) {
	t.Parallel()
	const child = `
		CreateThingGroup {"thingGroupName":"h","parentGroupName":"g"}`
	const member = `
		ListThingsInThingGroup {$G} -> {"things":["a"]}
		ListThingGroupsForThing {$A} -> {"thingGroups":[{"groupName":"g"}]}`
	const noMember = `
		ListThingsInThingGroup {$G} -> {"things":[]}
		ListThingGroupsForThing {$A} -> {"thingGroups":[]}`
	scripts(t, `CreateThingGroup {$G}
		CreateThing {$A}
		AddThingToThingGroup {$A,$G}`, map[string]string{
		"a creation again":  `CreateThingGroup {$G} -> {"version":1}` + member,
		"an addition again": `AddThingToThingGroup {$A,$G}` + member,
		"a removal, twice":  numbered(2, `RemoveThingFromThingGroup {$A,$G}`, "\n") + noMember,
		"what does not exist": `
			AddThingToThingGroup {"thingName":"x",$G} -> ResourceNotFound
			AddThingToThingGroup {$A,"thingGroupName":"x"} -> ResourceNotFound
			CreateThingGroup {"thingGroupName":"h","parentGroupName":"x"} -> ResourceNotFound
			UpdateThingGroup {"thingGroupName":"h"} -> ResourceNotFound` + member,
		"the parent cannot change": child + `
			CreateThingGroup {"thingGroupName":"h"} -> ResourceAlreadyExists`,
		"versions": `
			UpdateThingGroup {$G,"expectedVersion":1} -> {"version":2}
			UpdateThingGroup {$G,"expectedVersion":1} -> VersionConflict
			DeleteThingGroup {$G,"expectedVersion":1} -> VersionConflict
			Wait 5s
			DescribeThingGroup {$G} -> {"version":2}` + member,
		"a deletion removes the members": `
			DeleteThingGroup {$G,"expectedVersion":1}
			DescribeThingGroup {$G} -> ResourceNotFound
			CreateThingGroup {$G}` + noMember,
		"a child prevents the deletion": child + `
			DeleteThingGroup {$G} -> InvalidRequest` + member + `
			DeleteThingGroup {"thingGroupName":"h"}
			DeleteThingGroup {$G}`,
		"a policy prevents the deletion": `
			CreatePolicy {$P,$DOCUMENT}
			AttachPolicy {$P,"target":"thinggroup/g"}
			DeleteThingGroup {$G} -> InvalidRequest` + member + `
			DetachPolicy {$P,"target":"thinggroup/g"}
			DeleteThingGroup {$G}`,
		"descendants": child + `
			CreateThingGroup {"thingGroupName":"i","parentGroupName":"h"}
			CreateThing {"thingName":"b"}
			AddThingToThingGroup {"thingName":"b","thingGroupName":"i"}
			ListThingsInThingGroup {$G,"recursive":true} -> {"things":["a","b"]}
			ListThingGroups {"parentGroup":"g","recursive":false}
				-> {"thingGroups":[{"groupName":"h"}]}
			ListThingGroups {"parentGroup":"g","recursive":true}
				-> {"thingGroups":[{"groupName":"h"},{"groupName":"i"}]}
			DescribeThingGroup {"thingGroupName":"i"}
				-> {"thingGroupMetadata":{"parentGroupName":"h",
				"rootToParentThingGroups":[{"groupName":"g"},{"groupName":"h"}]}}` + member,
		"at most 10 groups of a thing": numbered(9, `CreateThingGroup {"thingGroupName":"g#"}
			AddThingToThingGroup {$A,"thingGroupName":"g#"}`, "\n") + `
			CreateThingGroup {"thingGroupName":"h"}
			AddThingToThingGroup {$A,"thingGroupName":"h"} -> LimitExceeded
			ListThingsInThingGroup {"thingGroupName":"h"} -> {"things":[]}
			AddThingToThingGroup {$A,$G}`,
	})
	run(t, "at most 7 levels", func(s *thingstest.Site) {
		const create = `CreateThingGroup {"thingGroupName":"g%d","parentGroupName":"g%d"}`
		s.Script(`CreateThingGroup {"thingGroupName":"g1"}`)
		for level := 2; level <= 7; level++ {
			s.Script(create, level, level-1)
		}
		s.Script(create+" -> InvalidRequest", 8, 7)
	})
}

func TestTenantsShareNoRecords(t *testing.T) {
	t.Parallel()
	run(t, "also when one is purged", func(s *thingstest.Site) {
		const create = `CreateThingType {$T}
			CreateThing {$A,$T}
			CreateThingGroup {$G}
			AddThingToThingGroup {$A,$G}
			CreatePolicy {$P,$DOCUMENT}
			AttachPolicy {$P,"target":"user/ann"}`
		const empty = `ListThings {} -> {"things":[]}
			ListThingTypes {} -> {"thingTypes":[]}
			ListThingGroups {} -> {"thingGroups":[]}
			ListPolicies {} -> {"policies":[]}
			ListAttachedPolicies {"target":"user/ann"} -> {"policies":[]}`
		s.Script(create)
		s.Call.Tenant = "acme"
		s.Script(empty + "\n" + create)
		s.Check(s.Registry.Purge(s.Call))
		s.Script(empty)
		s.Call.Tenant = ""
		s.Script(`ListThingsInThingGroup {$G} -> {"things":["a"]}
			ListAttachedPolicies {"target":"user/ann"} -> {"policies":[{$P}]}`)
	})
}
