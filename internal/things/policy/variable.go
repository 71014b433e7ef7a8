package policy

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/uniomq/unio/internal/things/iot"
)

// Facts are what is known about a client, and supply the values of a policy's variables. Each may
// be missing.
type Facts struct {
	// OfTenant is true if the client belongs to a tenant. The work for each of its decisions is
	// then limited.
	OfTenant bool

	// ClientID is the MQTT client id. It is empty for an HTTP request.
	ClientID string
	// Address is the client's IP address, for aws:SourceIp.
	Address netip.Addr
	// Certificate is the registered certificate that the client has logged in with, or nil.
	Certificate *x509.Certificate
	// Thing equals ClientID if the thing of this name is attached to the client's principal.
	// Otherwise it is empty.
	Thing string
	// ThingType is the type of Thing.
	ThingType string
	// Attributes are the attributes of Thing.
	Attributes map[string]string

	// LacksAddress is set while the policies are applied to the client, if a statement needs
	// Address and there is none.
	LacksAddress bool
}

// A variable returns its values. Empty ones count as missing.
type variable func(*Facts) []string

// singleValued turns a function with one result into a variable.
func singleValued(value func(*Facts) string) variable {
	return func(f *Facts) []string { return []string{value(f)} }
}

// variables has the variables by their names in lower case.
var variables = func() map[string]variable {
	all := map[string]variable{
		"iot:clientid": singleValued(func(f *Facts) string { return f.ClientID }),
		"iot:connection.thing.thingname": singleValued(func(f *Facts) string {
			return f.Thing
		}),
		"iot:connection.thing.thingtypename": singleValued(func(f *Facts) string {
			return f.ThingType
		}),
		"iot:connection.thing.isattached": singleValued(func(f *Facts) string {
			return strconv.FormatBool(f.Thing != "")
		}),
		"aws:sourceip": singleValued(func(f *Facts) string {
			f.LacksAddress = !f.Address.IsValid()
			// MarshalText never fails.
			text, _ := f.Address.MarshalText()
			return string(text)
		}),
	}
	maps.Copy(all, certificateVariables())
	return all
}()

func certificateVariables() map[string]variable {
	all := make(map[string]variable)
	add := func(name string, of func(*x509.Certificate) []string) {
		values := func(f *Facts) []string {
			if f.Certificate == nil {
				return nil
			}
			return of(f.Certificate)
		}
		all["iot:certificate."+name+".list"] = values
		all["iot:certificate."+name] = func(f *Facts) []string {
			found := values(f)
			return found[:min(len(found), 1)]
		}
	}
	for field, of := range map[string]func(pkix.Name) []string{
		"commonname":         func(n pkix.Name) []string { return []string{n.CommonName} },
		"serialnumber":       func(n pkix.Name) []string { return []string{n.SerialNumber} },
		"country":            func(n pkix.Name) []string { return n.Country },
		"state":              func(n pkix.Name) []string { return n.Province },
		"organization":       func(n pkix.Name) []string { return n.Organization },
		"organizationalunit": func(n pkix.Name) []string { return n.OrganizationalUnit },
	} {
		add("subject."+field, func(c *x509.Certificate) []string { return of(c.Subject) })
		add("issuer."+field, func(c *x509.Certificate) []string { return of(c.Issuer) })
	}
	add("serialnumber",
		func(c *x509.Certificate) []string { return []string{c.SerialNumber.String()} })
	add("subjectalternativename.dnsname", func(c *x509.Certificate) []string { return c.DNSNames })
	add("subjectalternativename.rfc822name",
		func(c *x509.Certificate) []string { return c.EmailAddresses })
	return all
}

func parseVariable(name string) (variable, error) {
	const attribute = "iot:connection.thing.attributes["
	if v := variables[strings.ToLower(name)]; v != nil {
		return v, nil
	}
	if len(name) > len(attribute) && strings.EqualFold(name[:len(attribute)], attribute) &&
		strings.HasSuffix(name, "]") {
		key := name[len(attribute) : len(name)-1]
		return singleValued(func(f *Facts) string { return f.Attributes[key] }), nil
	}
	return nil, fmt.Errorf("expected a variable that docs/things.md lists, not %.80q", name)
}

// valuesFor returns the variable's values for a client, without the empty ones.
func (v variable) valuesFor(f *Facts) []string {
	return slices.DeleteFunc(slices.Clone(v(f)), func(s string) bool { return s == "" })
}

// A template is a pattern in a policy that may have variables, such as ${iot:ClientId}, which are
// filled in for each client.
type template struct {
	// texts are the parts before, between and after the variables. There is one more than there are
	// variables.
	texts []iot.Glob
	// variables are filled in between the texts.
	variables []variable
}

func parseTemplate(text string, wildcards bool) (t template, _ error) {
	t.texts = []iot.Glob{""}
	for {
		before, rest, found := strings.Cut(text, "${")
		last := &t.texts[len(t.texts)-1]
		if wildcards {
			*last += iot.NewGlob(before)
		} else {
			*last += iot.Glob(before)
		}
		name, after, closed := strings.Cut(rest, "}")
		text = after
		switch {
		case !found:
			return t, nil
		case !closed:
			return t, fmt.Errorf("expected } after ${%.60s", rest)
		case name == "*" || name == "?" || name == "$":
			*last += iot.Glob(name)
		default:
			v, err := parseVariable(name)
			if err != nil {
				return t, err
			}
			t.texts = append(t.texts, "")
			t.variables = append(t.variables, v)
		}
	}
}

// maxValue is the length of the longest value of a variable.
const maxValue = MaxName

// expand fills in the variables. It fails unless each has exactly one value of at most maxValue
// bytes. With strict, it also fails if a value has a character that looks like a wildcard.
func (t *template) expand(f *Facts, strict bool) (g iot.Glob, ok bool) {
	g = t.texts[0]
	for i, v := range t.variables {
		values := v.valuesFor(f)
		if len(values) != 1 || len(values[0]) > maxValue ||
			strict && strings.ContainsAny(values[0], "*?+#") {
			return "", false
		}
		g += iot.Glob(strings.ToValidUTF8(values[0], "\ufffd")) + t.texts[i+1]
	}
	return g, true
}
