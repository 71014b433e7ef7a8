package registry_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/uniomq/unio/internal/testkit/thingstest"
	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/things/registry"
)

func TestExclusiveThings(t *testing.T) {
	t.Parallel()
	run(t, "a principal has one at most", func(s *thingstest.Site) {
		s.Define("$WHO", fmt.Sprintf(`"principal":%q`, newPrincipal(s, "cert")))
		s.Define("$ONLY", `"thingPrincipalType":"EXCLUSIVE_THING"`)
		s.Define("$SHARED", `"thingPrincipalType":"NON_EXCLUSIVE_THING"`)
		s.Script(`CreateThing {$A}
			CreateThing {"thingName":"b"}
			AttachThingPrincipal {$A,$WHO,"thingPrincipalType":"x"} -> InvalidRequest
			AttachThingPrincipal {$A,$WHO,$ONLY}
			AttachThingPrincipal {$A,$WHO}
			AttachThingPrincipal {$A,$WHO,$SHARED} -> InvalidRequest
			AttachThingPrincipal {"thingName":"b",$WHO} -> InvalidRequest
			DetachThingPrincipal {"thingName":"b",$WHO}
			AttachThingPrincipal {$A,"principal":"user/ann"}
			ListThingPrincipalsV2 {$A} -> {"thingPrincipalObjects":[{$ONLY},{$SHARED}]}
			ListThingPrincipalsV2 {$A,$SHARED} -> {"thingPrincipalObjects":[{$SHARED}]}
			ListPrincipalThingsV2 {$WHO} -> {"principalThingObjects":[{$A,$ONLY}]}
			ListPrincipalThingsV2 {$WHO,$SHARED} -> {"principalThingObjects":[]}
			DetachThingPrincipal {$A,$WHO}
			AttachThingPrincipal {"thingName":"b",$WHO}
			AttachThingPrincipal {$A,$WHO,$ONLY} -> InvalidRequest
			AttachThingPrincipal {$A,$WHO}
			ListThingPrincipalsV2 {$A,$ONLY} -> {"thingPrincipalObjects":[]}`)
	})
}

// thingsOf returns all things of a principal, read in pages of 7.
func thingsOf(s *thingstest.Site, principal string) (names []string) {
	s.Helper()
	in := &registry.PrincipalPage{Principal: principal}
	in.MaxResults = 7
	for more := true; more; {
		out, err := s.Registry.ListPrincipalThings(s.Call, in)
		s.Check(err)
		page, _ := out["things"].([]string)
		names = append(names, page...)
		in.NextToken, more = out["nextToken"].(string)
	}
	return names
}

func TestACertificateHasAnyNumberOfThings(t *testing.T) {
	t.Parallel()
	run(t, "1,030", func(s *thingstest.Site) {
		who := newPrincipal(s, "cert")
		s.Define("$WHO", fmt.Sprintf(`"principal":%q`, who))
		var want []string
		// The things beyond the first thousand sort between those, and some begin with others.
		for i := 1029; i >= 0; i-- {
			want = append(want, fmt.Sprint(i))
			s.Script(`CreateThing {"thingName":"%d"}
				AttachThingPrincipal {"thingName":"%[1]d",$WHO}`, i)
		}
		s.Script(`AttachThingPrincipal {"thingName":"0",$WHO}
			CreatePolicy {$P,"policyDocument":%q}
			AttachPolicy {$P,"target":%q}`, `{"Statement":{"Effect":"Allow","Action":"*",`+
			`"Resource":"arn:aws:iot:r:1:client/${iot:Connection.Thing.ThingName}"}}`, who)
		slices.Sort(want)
		if got := thingsOf(s, who); !slices.Equal(got, want) {
			s.Errorf("got %d things: %v", len(got), got)
		}
		mayConnect := func(id string) bool {
			p, err := registry.Principals.Read(s.Shards, s.Call, who)
			s.Check(err)
			grant, err := s.Registry.GrantOf(s.Call, who, p, policy.Facts{ClientID: id})
			s.Check(err)
			return grant.Rights.Decide(policy.Connect, []byte("client/"+id)).Allow
		}
		s.Script(`DetachThingPrincipal {"thingName":"1",$WHO}`)
		if !mayConnect("0") || !mayConnect("1029") || mayConnect("1") || mayConnect("unknown") {
			s.Error("the rights do not follow the attachments")
		}
		for _, name := range want[1:] {
			s.Script(`DetachThingPrincipal {"thingName":%q,$WHO}`, name)
		}
		s.Script(`UpdateCertificate {"certificateId":"$CERT","newStatus":"INACTIVE"}
			DeleteCertificate {"certificateId":"$CERT","forceDelete":true} -> DeleteConflict
			DetachThingPrincipal {"thingName":"0",$WHO}
			DeleteCertificate {"certificateId":"$CERT","forceDelete":true}`)
	})
}
