package policy_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"math/big"
	"testing"

	"github.com/uniomq/unio/internal/things/policy"
	"github.com/uniomq/unio/internal/transport/pki"
)

// holds reports whether a condition lets a client connect.
func holds(t *testing.T, condition string, f policy.Facts) bool {
	t.Helper()
	p := parseCondition(t, condition)
	return policy.Bind([]*policy.Policy{p}, &f).Decide(policy.Connect, []byte("client/c")).Allow
}

func parseCondition(t *testing.T, condition string) *policy.Policy {
	t.Helper()
	p, err := policy.Parse("p", `{"Statement":{"Effect":"Allow","Action":"iot:Connect",`+
		`"Resource":"*","Condition":{`+condition+`}}}`)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func marshal(t *testing.T, value any) []byte {
	t.Helper()
	der, err := asn1.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return der
}

// alternativeNames returns an extension with one name of each kind. All but the address contain the
// text of side.
func alternativeNames(t *testing.T, lastOfOID int, side string, address byte) pkix.Extension {
	t.Helper()
	const class = asn1.ClassContextSpecific
	domain := pkix.AttributeTypeAndValue{Type: []int{0, 9, 2342, 19200300, 100, 1, 25}, Value: "a"}
	name := pkix.Name{CommonName: side, ExtraNames: []pkix.AttributeTypeAndValue{domain}}
	directory := marshal(t, name.ToRDNSequence())
	return pkix.Extension{Id: []int{2, 5, 29, lastOfOID}, Value: marshal(t, []asn1.RawValue{
		{Class: class, Tag: 1, Bytes: []byte(side + "@example.com")},
		{Class: class, Tag: 2, Bytes: []byte(side + ".example.com")},
		{Class: class, Tag: 4, Bytes: directory, IsCompound: true},
		{Class: class, Tag: 6, Bytes: []byte("urn:" + side)},
		{Class: class, Tag: 7, Bytes: []byte{10, 0, 0, address}},
	})}
}

func TestEachVariableOfACertificateHasItsValue(t *testing.T) {
	t.Parallel()
	want := map[string]string{
		"SerialNumber":                      "77",
		"SubjectAlternativeName.DNSName":    "Subject.example.com",
		"SubjectAlternativeName.RFC822Name": "Subject@example.com",
		"Subject.CommonName.1":              "second",
		"Subject.AlternativeName.IPAddress": "10.0.0.1",
		"Issuer.AlternativeName.IPAddress":  "10.0.0.2",
	}
	nameOf := func(side string) (name pkix.Name) {
		for field, n := range map[string]int{
			"CommonName": 3, "Surname": 4, "SerialNumber": 5, "Country": 6, "State": 8,
			"Organization": 10, "OrganizationalUnit": 11, "Title": 12, "GivenName": 42,
			"Initials": 43, "GenerationQualifier": 44, "DistinguishedNameQualifier": 46,
			"Pseudonym": 65,
		} {
			name.ExtraNames = append(name.ExtraNames, attribute(n, side+field))
			want[side+"."+field] = side + field
		}
		name.ExtraNames = append(name.ExtraNames, attribute(3, "second"))
		want[side+".AlternativeName.RFC822Name"] = side + "@example.com"
		want[side+".AlternativeName.DNSName"] = side + ".example.com"
		const domain = "0.9.2342.19200300.100.1.25=#130161"
		want[side+".AlternativeName.DirectoryName"] = domain + ",CN=" + side
		want[side+".AlternativeName.UniformResourceIdentifier"] = "urn:" + side
		return name
	}
	ca, err := pki.Issue(&x509.Certificate{Subject: nameOf("Issuer")}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	device, err := pki.Issue(&x509.Certificate{
		Subject: nameOf("Subject"), SerialNumber: big.NewInt(77),
		ExtraExtensions: []pkix.Extension{
			alternativeNames(t, 17, "Subject", 1), alternativeNames(t, 18, "Issuer", 2),
		},
	}, nil, ca)
	if err != nil {
		t.Fatal(err)
	}
	f := policy.Facts{Certificate: device.Cert}
	for name, value := range want {
		condition := fmt.Sprintf(`"StringEquals":{"iot:Certificate.%s":%q}`, name, value)
		if !holds(t, condition, f) || holds(t, condition, policy.Facts{}) {
			t.Errorf("%s is not %s, or has a value without a certificate", name, value)
		}
	}
	const hasTitle = `"ForAnyValue:StringEquals":` +
		`{"iot:Certificate.AvailableKeys":"iot:Certificate.Subject.Title"}`
	if !holds(t, hasTitle, f) || holds(t, hasTitle, facts) {
		t.Error("AvailableKeys is wrong")
	}
	if holds(t, `"StringLike":{"iot:Certificate.Subject.CommonName.2":"*"}`, f) {
		t.Error("there is a third common name")
	}
}

func TestConditionsOnTheConnection(t *testing.T) {
	t.Parallel()
	clients := []policy.Facts{
		{},
		{Persistent: true, DomainName: "a.example.com"},
		{HasWill: true, WillTopic: "gone/1", DomainName: "b.example.com"},
		{Persistent: true, HasWill: true, WillTopic: "other"},
	}
	const (
		all  = `"ForAllValues:StringEquals":{"iot:ConnectAttributes":`
		will = `{"iot:LastWillTopic":"arn:aws:iot:eu-west-1:1:topic/gone/`
	)
	// Each result has the positions of the clients that may connect.
	for condition, want := range map[string]string{
		all + `[]}`:                    "0",
		all + `["PersistentConnect"]}`: "01",
		all + `["LastWill"]}`:          "02",

		`"ForAnyValue:StringEquals":{"iot:ConnectAttributes":"PersistentConnect"}`: "13",
		`"ForAllValues:StringNotEquals":{"iot:ConnectAttributes":"LastWill"}`:      "01",

		`"ArnEquals":` + will + `1"}`:  "2",
		`"ArnEquals":` + will + `*"}`:  "2",
		`"ArnNotLike":` + will + `?"}`: "013",

		`"StringEqualsIgnoreCase":{"iot:DomainName":"A.example.com"}`: "1",
		`"StringEqualsIfExists":{"iot:DomainName":"a.example.com"}`:   "013",
		`"Null":{"iot:DomainName":"false"}`:                           "12",
	} {
		got := ""
		for i, f := range clients {
			if holds(t, condition, f) {
				got += fmt.Sprint(i)
			}
		}
		if got != want {
			t.Errorf("%s: got %s, want %s", condition, got, want)
		}
	}
}
