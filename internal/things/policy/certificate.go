package policy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// certificatePrefix begins the name of each variable that describes the client's certificate.
const certificatePrefix = "iot:Certificate."

// maxItems is the number of values of one attribute that count, as in AWS.
const maxItems = 5

// nameAttributes has the last number of the OID 2.5.4.N for each attribute of a distinguished name,
// by the attribute's name in policies.
var nameAttributes = map[string]int{
	"CommonName": 3, "Surname": 4, "SerialNumber": 5, "Country": 6, "State": 8, "Organization": 10,
	"OrganizationalUnit": 11, "Title": 12, "GivenName": 42, "Initials": 43,
	"GenerationQualifier": 44, "DistinguishedNameQualifier": 46, "Pseudonym": 65,
}

// The tags of the kinds of GeneralName in RFC 5280, section 4.2.1.6.
const (
	tagRFC822Name    = 1
	tagDNSName       = 2
	tagDirectoryName = 4
	tagURI           = 6
	tagIPAddress     = 7
)

// alternativeNameTags has the tag of each kind of alternative name, by its name in policies.
var alternativeNameTags = map[string]int{
	"RFC822Name": tagRFC822Name, "DNSName": tagDNSName, "DirectoryName": tagDirectoryName,
	"UniformResourceIdentifier": tagURI, "IPAddress": tagIPAddress,
}

// The extensions with alternative names.
var (
	oidSubjectAlternativeName = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidIssuerAlternativeName  = asn1.ObjectIdentifier{2, 5, 29, 18}
)

// A certificateField is a part of a certificate that policies can refer to.
type certificateField struct {
	// name follows certificatePrefix in the name of the variable.
	name string
	// values returns all values of the field, in the order of the certificate.
	values func(*x509.Certificate) []string
}

// awsFields returns the fields that AWS's guide lists, sorted by name.
func awsFields() []certificateField {
	all := []certificateField{{
		name:   "SerialNumber",
		values: func(c *x509.Certificate) []string { return []string{c.SerialNumber.String()} },
	}}
	add := func(name string, values func(*x509.Certificate) []string) {
		all = append(all, certificateField{name, values})
	}
	for name := range nameAttributes {
		add("Subject."+name,
			func(c *x509.Certificate) []string { return NameValues(c.Subject, name) })
		add("Issuer."+name,
			func(c *x509.Certificate) []string { return NameValues(c.Issuer, name) })
	}
	for name, tag := range alternativeNameTags {
		add("Subject.AlternativeName."+name, func(c *x509.Certificate) []string {
			return alternativeNames(c, oidSubjectAlternativeName, tag)
		})
		add("Issuer.AlternativeName."+name, func(c *x509.Certificate) []string {
			return alternativeNames(c, oidIssuerAlternativeName, tag)
		})
	}
	slices.SortFunc(all, func(a, b certificateField) int { return strings.Compare(a.name, b.name) })
	return all
}

// oldSpellings are the names that release 0.3.0 had for two fields. AWS does not have them, but
// stored policies may.
var oldSpellings = []certificateField{
	{
		name:   "SubjectAlternativeName.DNSName",
		values: func(c *x509.Certificate) []string { return c.DNSNames },
	},
	{
		name:   "SubjectAlternativeName.RFC822Name",
		values: func(c *x509.Certificate) []string { return c.EmailAddresses },
	},
}

// addCertificateVariables adds the variables for all fields, by their names in lower case.
func addCertificateVariables(to map[string]variable) {
	fields := awsFields()
	for _, field := range slices.Concat(fields, oldSpellings) {
		name := strings.ToLower(certificatePrefix + field.name)
		to[name+".list"] = variable{values: field.valuesFor}
		to[name] = variable{values: field.item(0)}
		// In AWS's guide, the suffix .1 selects the second value.
		for i := range maxItems {
			to[name+"."+strconv.Itoa(i)] = variable{values: field.item(i)}
		}
	}
	availableKeys := func(f *Facts) (names []string) {
		for _, field := range fields {
			if len(field.valuesFor(f)) > 0 {
				names = append(names, certificatePrefix+field.name)
			}
		}
		return names
	}
	to["iot:certificate.availablekeys"] = variable{values: availableKeys}
}

// valuesFor returns the field's values in a client's certificate. It parses the certificate's
// extensions only once for each client, however often its policies use them.
func (field certificateField) valuesFor(f *Facts) []string {
	if f.Certificate == nil {
		return nil
	}
	values, known := f.certificateValues[field.name]
	if known {
		return values
	}
	values = field.values(f.Certificate)
	if f.certificateValues == nil {
		f.certificateValues = make(map[string][]string)
	}
	f.certificateValues[field.name] = values
	return values
}

// item returns a function for the field's value at a position, which counts from 0.
func (field certificateField) item(i int) func(*Facts) []string {
	return func(f *Facts) []string {
		values := field.valuesFor(f)
		if i >= len(values) {
			return nil
		}
		return values[i : i+1]
	}
}

// NameValues returns the first five values of an attribute in a distinguished name of a parsed
// certificate. attribute is its name in policies, such as CommonName.
func NameValues(name pkix.Name, attribute string) (values []string) {
	oid := asn1.ObjectIdentifier{2, 5, 4, nameAttributes[attribute]}
	for _, item := range name.Names {
		text, isText := item.Value.(string)
		if isText && item.Type.Equal(oid) && len(values) < maxItems {
			values = append(values, text)
		}
	}
	return values
}

// alternativeNames returns the first five names of one kind in an extension. A malformed extension
// has none.
func alternativeNames(c *x509.Certificate, oid asn1.ObjectIdentifier, tag int) (values []string) {
	for _, extension := range c.Extensions {
		if !extension.Id.Equal(oid) {
			continue
		}
		var names []asn1.RawValue
		if _, err := asn1.Unmarshal(extension.Value, &names); err != nil {
			return nil
		}
		for _, name := range names {
			isOfKind := name.Class == asn1.ClassContextSpecific && name.Tag == tag
			if isOfKind && len(values) < maxItems {
				values = append(values, generalNameText(name))
			}
		}
	}
	return values
}

// generalNameText returns an alternative name as text, or "" if it is malformed.
func generalNameText(name asn1.RawValue) string {
	switch name.Tag {
	case tagIPAddress:
		address, ok := netip.AddrFromSlice(name.Bytes)
		if !ok {
			return ""
		}
		return address.String()
	case tagDirectoryName:
		var directoryName pkix.RDNSequence
		if _, err := asn1.Unmarshal(name.Bytes, &directoryName); err != nil {
			return ""
		}
		for _, attributes := range directoryName {
			for i := range attributes {
				encodeUnnamed(&attributes[i])
			}
		}
		return directoryName.String()
	}
	return string(name.Bytes)
}

// encodeUnnamed makes an attribute without a short name print as OID=#HEX (RFC 4514, 2.4). Stored
// policies compare with that form, and Go would print the text.
func encodeUnnamed(attribute *pkix.AttributeTypeAndValue) {
	if !strings.HasPrefix(pkix.RDNSequence{{*attribute}}.String(), attribute.Type.String()+"=") {
		return
	}
	if der, err := asn1.Marshal(attribute.Value); err == nil {
		attribute.Value = asn1.RawValue{FullBytes: der}
	}
}
