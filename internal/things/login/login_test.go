package login_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/thingstest"
	"github.com/uniomq/unio/internal/things/iot"
	"github.com/uniomq/unio/internal/things/registry"
	"github.com/uniomq/unio/mqtt"
)

// statement returns a statement of a policy. resource is the end of an ARN.
func statement(effect, action, resource string) string {
	return fmt.Sprintf(`{"Effect":%q,"Action":"iot:%s","Resource":%q}`,
		effect, action, iot.ARN(resource))
}

func allow(action, resource string) string { return statement("Allow", action, resource) }
func deny(action, resource string) string  { return statement("Deny", action, resource) }

// document returns the member of a request that has a policy.
func document(statements ...string) string {
	return fmt.Sprintf(`"policyDocument":%q`, `{"Statement":[`+strings.Join(statements, ",")+`]}`)
}

// attach returns the steps that create a policy and attach it.
func attach(name, target string, statements ...string) string {
	return fmt.Sprintf(`
		CreatePolicy {"policyName":%q,%s}
		AttachPolicy {"policyName":%[1]q,"target":%[3]q}`, name, document(statements...), target)
}

// fleet has the thing a in the group child, below the group g. The thing b is in no group.
const fleet = `
	CreateThingType {"thingTypeName":"lamp"}
	CreateThing {"thingName":"a","thingTypeName":"lamp",
		"attributePayload":{"attributes":{"floor":"1"}}}
	CreateThing {"thingName":"b"}
	CreateThingGroup {"thingGroupName":"g"}
	CreateThingGroup {"thingGroupName":"child","parentGroupName":"g"}
	AddThingToThingGroup {"thingName":"a","thingGroupName":"child"}`

const attachA = `
	AttachThingPrincipal {"thingName":"a","principal":"cert/$CERT"}`

// prepare registers an active certificate, creates the fleet, and runs a script. It returns the id
// of the certificate.
func prepare(s *thingstest.Site, script string) string {
	s.Helper()
	id := s.Register(s.NewCertificate(0, time.Hour), registry.Active)
	s.Script("%s\n%s", fleet, script)
	return id
}

func connect(s *thingstest.Site, clientID, certificate, user string) *servertest.Client {
	s.Helper()
	c, code := s.Connect(clientID, certificate, user)
	if code != mqtt.Success {
		s.Fatalf("%s is refused: %v", clientID, code)
	}
	return c
}

func TestOnlyAnActiveAndValidCertificateLogsIn(t *testing.T) {
	t.Parallel()
	const h = time.Hour
	for _, c := range []struct {
		status      string
		from, until time.Duration
		accepted    bool
	}{
		{"ACTIVE", -h, h, true},
		{"ACTIVE", -h, -time.Second, false},
		{"ACTIVE", time.Second, h, false},
		{"INACTIVE", -h, h, false},
		{"REVOKED", -h, h, false},
		{"PENDING_ACTIVATION", -h, h, false},
	} {
		thingstest.Run(t, fmt.Sprint(c.status, " ", c.from, c.until), func(s *thingstest.Site) {
			id := s.Register(s.NewCertificate(c.from, c.until), c.status)
			s.Script("%s", attach("p", "cert/$CERT", allow("*", "*")))
			for _, user := range []string{"", "ann"} { // a password does not make up for it
				if _, code := s.Connect("a", id, user); code.Failed() == c.accepted {
					s.Errorf("with the user %q: %v", user, code)
				}
			}
		})
	}
}

func TestACertificateThatIsNotRegisteredCountsForNothing(t *testing.T) {
	t.Parallel()
	for name, tenant := range map[string]string{"nowhere": "", "only in a tenant": "acme"} {
		thingstest.Run(t, name, func(s *thingstest.Site) {
			id := strings.Repeat("0", 64)
			if tenant != "" {
				s.Call.Tenant = tenant
				id = prepare(s, attach("p", "cert/$CERT", allow("*", "*")))
			}
			c := connect(s, "a", id, "ann")
			if code := c.Publish("$aws/things/b/shadow/get", "", 1); code != mqtt.NotAuthorized {
				s.Errorf("it uses another thing: %v", code)
			}
		})
	}
}

func TestWhichClientIDsMayConnect(t *testing.T) {
	t.Parallel()
	const own = "cert/$CERT"
	everyID := allow("Connect", "client/*")
	ifAttached := `{"Effect":"Allow","Action":"iot:Connect","Resource":"*",
		"Condition":{"Bool":{"iot:Connection.Thing.IsAttached":"true"}}}`
	byThing := allow("Connect", "client/${iot:Connection.Thing.ThingName}")
	for name, c := range map[string]struct{ script, want string }{
		"no policy":           {attachA, ""},
		"no right to connect": {attach("p", own, allow("Publish", "*")), ""},
		"every id":            {attach("p", own, everyID), "a b device +"},
		"one id":              {attach("p", own, allow("Connect", "client/b")), "b"},
		"one character":       {attach("p", own, allow("Connect", "client/?")), "a b +"},
		"a plus is plain":     {attach("p", own, allow("Connect", "client/+")), "+"},
		"a topic is no id":    {attach("p", own, allow("Connect", "topic/*")), ""},
		"deny wins": {
			attach("p", own, everyID) + attach("q", own, deny("Connect", "client/a")), "b device +",
		},
		"its own id, unless that is a wildcard": {
			attach("p", own, allow("Connect", "client/${iot:ClientId}")), "a b device",
		},
		"the common name": {
			attach("p", own, allow("Connect", "client/${iot:Certificate.Subject.CommonName}")),
			"device",
		},
		"an attached thing":       {attachA + attach("p", own, byThing), "a"},
		"no attached thing":       {attach("p", own, byThing), ""},
		"a condition on it":       {attachA + attach("p", own, ifAttached), "a"},
		"the policy of a group":   {attachA + attach("p", "thinggroup/child", everyID), "a"},
		"that of an ancestor":     {attachA + attach("p", "thinggroup/g", everyID), "a"},
		"a group, but no thing":   {attach("p", "thinggroup/g", everyID), ""},
		"the policy of some user": {attach("p", "user/ann", everyID), ""},
		"a group denies": {
			attachA + attach("p", own, everyID) + attach("q", "thinggroup/g", deny("*", "*")),
			"b device +",
		},
		"a version that is not the default": {
			attach("p", own, allow("Connect", "client/b")) + `
			CreatePolicyVersion {"policyName":"p",` + document(everyID) + `}`, "b",
		},
	} {
		thingstest.Run(t, name, func(s *thingstest.Site) {
			certificate := prepare(s, c.script)
			var got []string
			for _, id := range []string{"a", "b", "device", "+"} {
				if _, code := s.Connect(id, certificate, ""); code == mqtt.Success {
					got = append(got, id)
				} else if code != mqtt.NotAuthorized {
					s.Errorf("%s is refused with %v", id, code)
				}
			}
			if strings.Join(got, " ") != c.want {
				s.Errorf("%q may connect, want %q", got, c.want)
			}
		})
	}
}

// may reports whether a client may do something, such as "publish t".
func may(s *thingstest.Site, c *servertest.Client, request string) bool {
	s.Helper()
	var code mqtt.ReasonCode
	var err error
	switch verb, topic, _ := strings.Cut(request, " "); verb {
	case "subscribe":
		code, err = c.TrySubscribe(topic, 0)
	case "publish", "retain":
		p := mqtt.Publish{Topic: []byte(topic), QoS: 1, Retain: verb == "retain"}
		code, err = c.TryPublish(p)
	case "receive":
		c.Subscribe(topic, 0)
		if code := connect(s, "sender", "", "").Publish(topic, "x", 1); code.Failed() {
			s.Fatalf("the sender: %v", code)
		}
		s.Wait(0)
		return len(c.Ping()) > 0
	default:
		s.Fatalf("unknown request %q", request)
	}
	s.Check(err)
	if code.Failed() && code != mqtt.NotAuthorized {
		s.Fatalf("%s: %v", request, code)
	}
	return !code.Failed()
}

// expect checks requests that are separated by commas.
func expect(s *thingstest.Site, c *servertest.Client, want bool, requests string) {
	s.Helper()
	for request := range strings.SplitSeq(requests, ", ") {
		if request != "" && may(s, c, request) != want {
			s.Errorf("%s: allowed is %v", request, !want)
		}
	}
}

func TestWhatAPolicyAllows(t *testing.T) {
	t.Parallel()
	const thing = "${iot:Connection.Thing."
	for name, c := range map[string]struct {
		statements      []string
		allowed, denied string
	}{
		"nothing": {nil, "", "publish t, subscribe t, publish $aws/things/a/shadow/get"},
		"publishing": {
			[]string{allow("Publish", "topic/t/*")},
			"publish t/1, publish t/1/2", "publish t, retain t/1, subscribe t/1",
		},
		"retaining needs both rights": {
			[]string{allow("Publish", "topic/t?"), allow("RetainPublish", "topic/?1")},
			"retain t1, publish t2", "retain t2, retain u1",
		},
		"filters are text": {
			[]string{allow("Subscribe", "topicfilter/t/+"), allow("Subscribe", "topic/u")},
			"subscribe t/+", "subscribe t/1, subscribe t/#, subscribe u, subscribe $share/g/t/+",
		},
		"receiving is a right of its own": {
			[]string{allow("Subscribe", "*"), allow("Receive", "topic/t")},
			"receive t", "receive u",
		},
		"a denied filter, also in a group": {
			[]string{allow("*", "*"), deny("Subscribe", "topicfilter/t")},
			"subscribe +, subscribe $share/g/u, publish t", "subscribe t, subscribe $share/g/t",
		},
		"the variables of its thing": {
			[]string{
				allow("Publish", "topic/"+thing+"ThingTypeName}/"+thing+"Attributes[floor]}"),
				allow("Publish", "topic/u"+thing+"Attributes[missing]}"),
			},
			"publish lamp/1", "publish lamp/2, publish u",
		},
	} {
		thingstest.Run(t, name, func(s *thingstest.Site) {
			statements := append([]string{allow("Connect", "*")}, c.statements...)
			certificate := prepare(s, attachA+attach("p", "cert/$CERT", statements...))
			device := connect(s, "a", certificate, "")
			expect(s, device, true, c.allowed)
			expect(s, device, false, c.denied)
		})
	}
}

func TestClientsWithoutACertificate(t *testing.T) {
	t.Parallel()
	const (
		free     = "publish t, subscribe u, publish $aws/things/a/shadow/get"
		reserved = "publish $aws/things/b/shadow/get, subscribe $aws/things/+/shadow/#, " +
			"publish $aws/certificates/create/json, " +
			"publish $aws/provisioning-templates/t/provision/json"
	)
	policy := attach("p", "user/ann", allow("Connect", "*"),
		allow("Publish", "topic/$aws/things/b/*"))
	for name, c := range map[string]struct{ user, script, allowed, denied string }{
		"anonymous":        {"", policy, free, reserved},
		"without a policy": {"joe", policy, free, reserved},
		"with a policy":    {"ann", policy, "publish $aws/things/b/shadow/get", free},
		"its last policy is detached": {
			"ann", policy + `
			DetachPolicy {"policyName":"p","target":"user/ann"}`, free, reserved,
		},
		"only with a thing": {
			"ann", `AttachThingPrincipal {"thingName":"b","principal":"user/ann"}`, free, reserved,
		},
	} {
		thingstest.Run(t, name, func(s *thingstest.Site) {
			prepare(s, c.script)
			client := connect(s, "a", "", c.user)
			expect(s, client, true, c.allowed)
			expect(s, client, false, c.denied)
		})
	}
}

// The device may connect by the policy of its certificate, and publish by that of its group.
func TestAChangeAppliesToAConnectedClient(t *testing.T) {
	t.Parallel()
	const allowed, denied, disconnected = "allowed", "denied", "disconnected"
	status := func(to string) string {
		return `UpdateCertificate {"certificateId":"$CERT","newStatus":"` + to + `"}`
	}
	version := `CreatePolicyVersion {"policyName":"q",` + document(allow("Publish", "topic/u"))
	for i, c := range []struct{ script, want string }{
		{status("ACTIVE"), allowed},
		{status("INACTIVE"), disconnected},
		{status("REVOKED"), disconnected},
		{`DetachPolicy {"policyName":"p","target":"cert/$CERT"}`, disconnected},
		{`DetachPolicy {"policyName":"q","target":"thinggroup/g"}`, denied},
		{attach("r", "cert/$CERT", deny("Publish", "*")), denied},
		{attach("r", "thinggroup/child", deny("Connect", "*")), disconnected},
		{attach("r", "user/ann", deny("*", "*")), allowed},
		{version + `}`, allowed},
		{version + `,"setAsDefault":true}`, denied},
		{version + `}
			SetDefaultPolicyVersion {"policyName":"q","policyVersionId":"2"}`, denied},
		{`DetachThingPrincipal {"thingName":"a","principal":"cert/$CERT"}`, denied},
		{`RemoveThingFromThingGroup {"thingName":"a","thingGroupName":"child"}`, denied},
		{`DeleteThingGroup {"thingGroupName":"child"}`, denied},
		{`UpdateThing {"thingName":"a","attributePayload":{"attributes":{"floor":"2"}}}`, denied},
		{`UpdateThing {"thingName":"a","removeThingType":true}`, allowed},
	} {
		name := fmt.Sprint(i, " ", strings.Fields(c.script)[0])
		thingstest.Run(t, name, func(s *thingstest.Site) {
			floor := allow("Publish", "topic/${iot:Connection.Thing.Attributes[floor]}")
			certificate := prepare(s, attachA+attach("p", "cert/$CERT", allow("Connect", "*"))+
				attach("q", "thinggroup/g", floor))
			device := connect(s, "a", certificate, "")
			expect(s, device, true, "publish 1")
			s.Script("%s", c.script)
			if c.want == disconnected {
				expectDisconnect(s, device)
			} else {
				expect(s, device, c.want == allowed, "publish 1")
			}
		})
	}
}

func expectDisconnect(s *thingstest.Site, c *servertest.Client) {
	s.Helper()
	if code := servertest.Expect[*mqtt.Disconnect](c).Reason; code != mqtt.NotAuthorized {
		s.Errorf("it is disconnected with %v", code)
	}
}

// More than 64 clients are reloaded in the background.
func TestARevocationDisconnectsTheClientsOfItsCertificateOnly(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 70} {
		thingstest.Run(t, fmt.Sprint(n, " clients"), func(s *thingstest.Site) {
			other := prepare(s, attach("p", "cert/$CERT", allow("*", "*")))
			bystander := connect(s, "bystander", other, "")
			certificate := s.Register(s.NewCertificate(0, time.Hour), registry.Active)
			s.Script(`AttachPolicy {"policyName":"p","target":"cert/$CERT"}`)
			var clients []*servertest.Client
			for i := range n {
				clients = append(clients, connect(s, fmt.Sprint(i), certificate, ""))
			}
			s.Check(clients[1].Close()) // one in the middle of the list of logins
			s.Wait(0)
			s.Script(`UpdateCertificate {"certificateId":"$CERT","newStatus":"REVOKED"}`)
			for _, c := range append(clients[:1], clients[2:]...) {
				expectDisconnect(s, c)
			}
			expect(s, bystander, true, "publish t")
		})
	}
}

func TestAChangeOfPoliciesEndsNoSubscription(t *testing.T) {
	t.Parallel()
	thingstest.Run(t, "a move between groups", func(s *thingstest.Site) {
		certificate := prepare(s, attachA+attach("p", "cert/$CERT", allow("Connect", "*"))+
			attach("q", "thinggroup/child", allow("Subscribe", "*"), allow("Receive", "*")))
		device := connect(s, "a", certificate, "")
		device.Subscribe("t", 0)
		sender := connect(s, "sender", "", "")
		expectMessages := func(want int) {
			s.Helper()
			sender.Publish("t", "x", 1)
			s.Wait(0)
			if got := len(device.Ping()); got != want {
				s.Errorf("got %d messages, want %d", got, want)
			}
		}
		s.Script(`RemoveThingFromThingGroup {"thingName":"a","thingGroupName":"child"}`)
		expectMessages(0)
		expect(s, device, false, "subscribe u")
		s.Script(`%s
			AddThingToThingGroup {"thingName":"a","thingGroupName":"g"}`,
			attach("s", "thinggroup/g", allow("Receive", "*")))
		expectMessages(1)
	})
}

func TestAnExclusiveThingCountsWithAnyClientID(t *testing.T) {
	t.Parallel()
	thingstest.Run(t, "and changes apply", func(s *thingstest.Site) {
		floor := allow("Publish", "topic/${iot:Connection.Thing.Attributes[floor]}")
		certificate := prepare(s, attach("q", "thinggroup/g", floor)+attach("p", "cert/$CERT",
			allow("Connect", "*"), allow("Publish", "topic/${iot:CertificateId}")))
		device := connect(s, "b", certificate, "")
		expect(s, device, true, "publish "+certificate)
		expect(s, device, false, "publish 1")
		s.Script(`AttachThingPrincipal {"thingName":"a","principal":"cert/$CERT",
			"thingPrincipalType":"EXCLUSIVE_THING"}`)
		expect(s, device, true, "publish 1")
		s.Script(`UpdateThing {"thingName":"a","attributePayload":{"attributes":{"floor":"2"}}}`)
		expect(s, device, false, "publish 1")
		expect(s, device, true, "publish 2")
		s.Script(`DetachThingPrincipal {"thingName":"a","principal":"cert/$CERT"}`)
		expect(s, device, false, "publish 2")
	})
}
