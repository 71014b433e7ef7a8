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

// Facts are what the variables of a policy stand for. Each may be missing.
type Facts struct {
	OfTenant bool // the client belongs to one, so the work for its decisions is limited

	ClientID    string
	Address     netip.Addr
	Certificate *x509.Certificate
	// Thing is the client id if the thing of this name is attached to the client's principal.
	Thing, ThingType string
	Attributes       map[string]string

	// LacksAddress is set by Bind if a statement needs Address, and there is none.
	LacksAddress bool
}

// A variable returns its values. Empty ones count as missing.
type variable func(*Facts) []string

func one(value func(*Facts) string) variable {
	return func(f *Facts) []string { return []string{value(f)} }
}

// variables has the names in lower case.
var variables = func() map[string]variable {
	all := map[string]variable{
		"iot:clientid":                       one(func(f *Facts) string { return f.ClientID }),
		"iot:connection.thing.thingname":     one(func(f *Facts) string { return f.Thing }),
		"iot:connection.thing.thingtypename": one(func(f *Facts) string { return f.ThingType }),
		"iot:connection.thing.isattached": one(func(f *Facts) string {
			return strconv.FormatBool(f.Thing != "")
		}),
		"aws:sourceip": one(func(f *Facts) string {
			f.LacksAddress = !f.Address.IsValid()
			text, _ := f.Address.MarshalText() // it never fails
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
		return one(func(f *Facts) string { return f.Attributes[key] }), nil
	}
	return nil, fmt.Errorf("expected a variable that docs/things.md lists, not %.80q", name)
}

func (v variable) of(f *Facts) []string {
	return slices.DeleteFunc(slices.Clone(v(f)), func(s string) bool { return s == "" })
}

// A template is a pattern with variables: texts has one more element than variables.
type template struct {
	texts     []iot.Glob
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
		switch text = after; {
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
			t.texts, t.variables = append(t.texts, ""), append(t.variables, v)
		}
	}
}

// maxValue is the length of the longest value of a variable.
const maxValue = MaxName

// expand fails if a value is missing. If strict, it also fails if one looks like a wildcard.
func (t *template) expand(f *Facts, strict bool) (g iot.Glob, ok bool) {
	g = t.texts[0]
	for i, v := range t.variables {
		values := v.of(f)
		if len(values) != 1 || len(values[0]) > maxValue ||
			strict && strings.ContainsAny(values[0], "*?+#") {
			return "", false
		}
		g += iot.Glob(strings.ToValidUTF8(values[0], "\ufffd")) + t.texts[i+1]
	}
	return g, true
}
