package policy_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/policy"
)

var facts = policy.Facts{
	ClientID: "lamp", Address: netip.MustParseAddr("10.1.2.3"), Thing: "lamp",
	Attributes: map[string]string{"Floor": "3", "wild": "*"},
	Certificate: &x509.Certificate{
		Subject: pkix.Name{Names: []pkix.AttributeTypeAndValue{
			attribute(3, "cn"), attribute(10, "acme"), attribute(10, "labs"),
		}},
	},
}

// ownFacts returns a copy of facts. Bind writes to its argument, and the tests run in parallel.
func ownFacts() *policy.Facts {
	own := facts
	return &own
}

// attribute returns the attribute of a distinguished name with the OID 2.5.4.n.
func attribute(n int, value string) pkix.AttributeTypeAndValue {
	return pkix.AttributeTypeAndValue{Type: []int{2, 5, 4, n}, Value: value}
}

func statement(effect, resource, condition string) string {
	return fmt.Sprintf(`{"Effect":%q,"Action":"iot:Pub*","Resource":"arn:aws:iot:r:1:topic/%s",`+
		`"Condition":{%s}}`, effect, resource, condition)
}

func decide(t *testing.T, topic string, statements ...string) policy.Verdict {
	t.Helper()
	p, err := policy.Parse("p", `{"Statement":[`+strings.Join(statements, ",")+`]}`)
	if err != nil {
		t.Fatal(err)
	}
	rights := policy.Bind([]*policy.Policy{p}, ownFacts())
	if rights.Decide(policy.Receive, []byte("topic/"+topic)).Allow {
		t.Error("another action is allowed")
	}
	return rights.Decide(policy.Publish, []byte("topic/"+topic))
}

func TestResources(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		resource, topic string
		want            bool
	}{
		{"a/*", "a/b/c", true},
		{"a/?", "a/ä", true},
		{"a/+", "a/b", false},
		{"a/#", "a/b", false},
		{"a/${*}", "a/b", false},
		{"a/${*}", "a/*", true},
		{"${iot:ClientId}/x", "lamp/x", true},
		{"${iot:ClientId}/x", "other/x", false},
		{"${iot:Thing.ThingName}/x", "lamp/x", true},
		{"${iot:Connection.Thing.Attributes[Floor]}", "3", true},
		{"x${iot:Connection.Thing.Attributes[none]}", "x", false},
		{"${iot:Connection.Thing.Attributes[wild]}", "*", false},
		{"${iot:Certificate.Subject.CommonName}", "cn", true},
		{"*", strings.Repeat("x", 2000), false},
	} {
		if got := decide(t, c.topic, statement("Allow", c.resource, "")); got.Allow != c.want {
			t.Errorf("%s for %.20s: got %+v", c.resource, c.topic, got)
		}
	}
}

func TestConditions(t *testing.T) {
	t.Parallel()
	const organizations = `{"iot:Certificate.Subject.Organization.List":"acme"}`
	for condition, want := range map[string]bool{
		`"Bool":{"iot:Connection.Thing.IsAttached":true}`:                     true,
		`"Bool":{"iot:Connection.Thing.IsAttached":["false"]}`:                false,
		`"StringEquals":{"iot:ClientId":"${iot:Connection.Thing.ThingName}"}`: true,
		`"StringEquals":{"iot:ClientId":"l*"}`:                                false,
		`"StringLike":{"iot:ClientId":["x","l*"]}`:                            true,
		`"StringNotLike":{"iot:ClientId":["x","l*"]}`:                         false,
		`"StringEquals":{"iot:Connection.Thing.ThingTypeName":"x"}`:           false,
		`"StringNotEquals":{"iot:Connection.Thing.ThingTypeName":"x"}`:        true,
		`"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}`:                           true,
		`"NotIpAddress":{"aws:SourceIp":"10.1.2.3"}`:                          false,
		`"ForAnyValue:StringEquals":` + organizations:                         true,
		`"ForAllValues:StringEquals":` + organizations:                        false,
	} {
		if got := decide(t, "t", statement("Allow", "t", condition)); got.Allow != want {
			t.Errorf("%s: got %+v", condition, got)
		}
	}
}

func TestDenyWinsInAnyOrder(t *testing.T) {
	t.Parallel()
	r, resources := testenv.Random(t), []string{"*", "a/*", "a/b", "?/b", "b", "${iot:ClientId}"}
	for range 500 {
		topic := []string{"a/b", "b", "lamp", "c"}[r.IntN(4)]
		var all, effects []string
		for range 1 + r.IntN(4) {
			effect, resource := []string{"Allow", "Allow", "Deny"}[r.IntN(3)], resources[r.IntN(6)]
			all = append(all, statement(effect, resource, ""))
			if !decide(t, topic, statement("Allow", resource, "")).Allow {
				effect = ""
			}
			effects = append(effects, effect)
		}
		want := policy.Verdict{}
		for _, effect := range []string{"Allow", "Deny"} {
			if i := slices.Index(effects, effect); i >= 0 {
				want = policy.Verdict{
					Allow: effect == "Allow", By: fmt.Sprintf("statement %d of the policy p", i+1),
				}
			}
		}
		if got := decide(t, topic, all...); got != want {
			t.Fatalf("%s with %s: got %+v, want %+v", topic, all, got, want)
		}
	}
}

func TestWhatIsNotEvaluatedIsRefused(t *testing.T) {
	t.Parallel()
	good := statement("Allow", "t", "")
	change := func(old, by string) string {
		return `{"Statement":` + strings.Replace(good, old, by, 1) + "}"
	}
	for document, want := range map[string]string{
		"{": "expected JSON", "[]": "expected an object", "{}": "expected a Statement",
		`{"Version":"1","Statement":[]}`:      "2012-10-17",
		change("Resource", "NotResource"):     `not "NotResource"`,
		change(`"Action"`, `"Effect"`):        "only once",
		change("Allow", "allow"):              `"Allow" or "Deny"`,
		change("iot:Pub*", "Publish"):         "such as iot:Publish",
		change("arn:aws:iot:r:1:", ""):        "arn:aws:iot:REGION",
		change("topic/t", "${iot:Nothing}"):   "expected a variable",
		change("topic/t", "${aws:SourceVpc}"): "no VPC endpoints",
		change("topic/t", "${iot:ClientId"):   "expected }",
		change("{}", `{"Odd":{"a":"b"}}`):     "expected a condition",
		change("{}", `{"Bool":{}}`):           "an object with variables",
		change("t", strings.Repeat("t", 7e3)): "at most 6144 bytes",

		change("{}", `{"IpAddress":{"aws:SourceIp":"x"}}`): "an address or a network",
	} {
		_, err := policy.Parse("p", document)
		if !iot.Is(err, iot.MalformedPolicy) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.200s: got %v, want %s", document, err, want)
		}
	}
}

func FuzzPolicy(f *testing.F) {
	f.Add(`{"Statement":`+statement("Allow", "${iot:ClientId}/*", `"StringLike":{"iot:ClientId":"l*"}`)+"}",
		"topic/lamp/x")
	denial, err := policy.Parse("d", `{"Statement":{"Effect":"Deny","Action":"*","Resource":"*"}}`)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, document, resource string) {
		p, err := policy.Parse("p", document)
		if err != nil {
			return
		}
		v := policy.Bind([]*policy.Policy{p}, ownFacts()).Decide(policy.Publish, []byte(resource))
		denied := policy.Bind([]*policy.Policy{p, denial}, ownFacts())
		if v.Allow && v.By == "" || denied.Decide(policy.Publish, []byte(resource)).Allow {
			t.Error("allowed without a statement, or despite a denial")
		}
	})
}
