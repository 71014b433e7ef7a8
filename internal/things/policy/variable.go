package policy

import (
	"crypto/x509"
	"fmt"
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
	// DomainName is the server name that the client has asked for by TLS, in lower case.
	DomainName string
	// Persistent is true if the client has asked to resume its session, or to keep it.
	Persistent bool
	// HasWill is true if the client has connected with a will.
	HasWill bool
	// WillTopic is the topic of that will.
	WillTopic string
	// Topic is the topic of a direct message. It is empty for all other actions.
	Topic string
	// Certificate is the registered certificate that the client has logged in with, or nil.
	Certificate *x509.Certificate
	// CertificateID is the id of Certificate.
	CertificateID string
	// Thing is the name of the client's thing. That is the exclusive thing of its principal, or
	// else the thing that is named like ClientID, if it is attached to the principal.
	Thing string
	// ThingType is the type of Thing.
	ThingType string
	// Attributes are the attributes of Thing.
	Attributes map[string]string

	// LacksAddress is set while the policies are applied to the client, if a statement needs
	// Address and there is none.
	LacksAddress bool

	// certificateValues has the fields of Certificate that were needed so far, by name.
	certificateValues map[string][]string
}

// A variable is a name in a policy that stands for something about the client.
type variable struct {
	// values returns the variable's values. Empty ones count as missing.
	values func(*Facts) []string
	// isResource is true if the values are resources, which a policy writes as ARNs.
	isResource bool
}

// singleValued turns a function with one result into a variable.
func singleValued(value func(*Facts) string) variable {
	return variable{values: func(f *Facts) []string { return []string{value(f)} }}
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
		"iot:certificateid":     singleValued(func(f *Facts) string { return f.CertificateID }),
		"iot:domainname":        singleValued(func(f *Facts) string { return f.DomainName }),
		"iot:connectattributes": {values: connectAttributes},
		"iot:lastwilltopic":     {values: willResource, isResource: true},
	}
	// Some examples in AWS's guide have this spelling.
	all["iot:thing.thingname"] = all["iot:connection.thing.thingname"]
	addCertificateVariables(all)
	return all
}()

// connectAttributes returns the features that a client has asked for in its CONNECT.
func connectAttributes(f *Facts) (features []string) {
	if f.Persistent {
		features = append(features, "PersistentConnect")
	}
	if f.HasWill {
		features = append(features, "LastWill")
	}
	return features
}

// willResource returns the topic of the client's will as a resource.
func willResource(f *Facts) []string {
	if f.WillTopic == "" {
		return nil
	}
	// No policy allows a longer topic, so this bounds the work without allowing more.
	return []string{"topic/" + f.WillTopic[:min(len(f.WillTopic), MaxName+1)]}
}

// replacements says what to do about variables that can have no value in Unio, by the beginning of
// their names in lower case.
var replacements = map[string]string{
	"aws:sourcevpc":                   "Unio has no VPC endpoints: use aws:SourceIp",
	"cognito-identity.amazonaws.com:": "Unio has no identity pools: give each user a policy",
}

func parseVariable(name string) (variable, error) {
	const attribute = "iot:connection.thing.attributes["
	lowerName := strings.ToLower(name)
	if v, ok := variables[lowerName]; ok {
		return v, nil
	}
	if len(name) > len(attribute) && strings.EqualFold(name[:len(attribute)], attribute) &&
		strings.HasSuffix(name, "]") {
		key := name[len(attribute) : len(name)-1]
		return singleValued(func(f *Facts) string { return f.Attributes[key] }), nil
	}
	for prefix, advice := range replacements {
		if strings.HasPrefix(lowerName, prefix) {
			return variable{}, fmt.Errorf("the variable %.80q would never have a value. %s", name,
				advice)
		}
	}
	return variable{}, fmt.Errorf(
		"expected a variable that docs/things-policies.md lists, not %.80q", name)
}

// valuesFor returns the variable's values for a client, without the empty ones.
func (v variable) valuesFor(f *Facts) []string {
	return slices.DeleteFunc(slices.Clone(v.values(f)), func(s string) bool { return s == "" })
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
func (t template) expand(f *Facts, strict bool) (g iot.Glob, ok bool) {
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
