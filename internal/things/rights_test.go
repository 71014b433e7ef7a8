package things_test

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/uniomq/unio/internal/testkit/nodetest"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

// connectAs sends a CONNECT with a certificate, after asking for a server name by TLS.
func (s *site) connectAs(
	pair *pki.Pair, serverName string, p mqtt.Connect,
) (*servertest.Client, mqtt.Connack) {
	s.Helper()
	conn, err := tls.Dial("unix", s.Addrs()[secure].String(), &tls.Config{
		InsecureSkipVerify: true, ServerName: serverName,
		Certificates: []tls.Certificate{{
			Certificate: [][]byte{pair.Cert.Raw}, PrivateKey: pair.Key,
		}},
	})
	s.check(err)
	c := servertest.NewClient(s.TB, conn, p.Version)
	s.Cleanup(func() { _ = c.Close() })
	return c, c.Connect(p)
}

// checkSubscriptionsStay resumes a session on another site, which may be the same, while its policy
// does not allow the subscription.
func checkSubscriptionsStay(first, second *site) {
	first.Helper()
	pair := selfSigned(first, "cn", time.Hour)
	target := `{"target":"` + first.register(pair) + `"}`
	first.script(`POST /policies/base {"policyDocument":` +
		policy("Allow iot:Connect *", "Allow iot:Receive *") + `}
		POST /policies/subscribe {"policyDocument":` + policy("Allow iot:Subscribe *") + `}
		PUT /target-policies/base ` + target + `
		PUT /target-policies/subscribe ` + target)
	persistent := mqtt.Connect{Version: mqtt.V311, ClientID: "lamp"}
	device, _ := first.connectAs(pair, "host", persistent)
	device.Subscribe("t", 1)
	first.script(`POST /target-policies/subscribe ` + target)
	device, _ = second.connectAs(pair, "host", persistent)
	first.connect("sender", "").Publish("t", "kept", 1)
	second.gets(device, "t kept")
}

func TestAResumedSessionKeepsASubscriptionThatItsPolicyNoLongerAllows(t *testing.T) {
	t.Parallel()
	s := start(t)
	checkSubscriptionsStay(s, s)
}

func TestPoliciesKnowTheConnection(t *testing.T) {
	t.Parallel()
	s := start(t)
	pair := selfSigned(s, "cn", time.Hour)
	target := `{"target":"` + s.register(pair) + `"}`
	s.script(`POST /policies/p {"policyDocument":` + quote(`{"Statement":{"Effect":"Allow",`+
		`"Action":"*","Resource":"*","Condition":{"StringEquals":{"iot:DomainName":"iot.test"},`+
		`"ArnEquals":{"iot:LastWillTopic":"arn:aws:iot:r:1:topic/gone/${iot:ClientId}"},`+
		`"ForAllValues:StringEquals":{"iot:ConnectAttributes":"LastWill"}}}}`) + `}
		PUT /target-policies/p ` + target)
	var device *servertest.Client
	for i, c := range []struct {
		serverName, will string
		expiry           uint32
		want             mqtt.ReasonCode
	}{
		{"other.test", "gone/%d", 0, mqtt.NotAuthorized},
		{"iot.test", "other/%d", 0, mqtt.NotAuthorized},
		{"iot.test", "gone/%d", 60, mqtt.NotAuthorized},
		{"IoT.test", "gone/%d", 0, mqtt.Success},
	} {
		p := mqtt.Connect{
			Version: mqtt.V5, ClientID: fmt.Sprint(i), CleanStart: true,
			Will: &mqtt.Will{Topic: fmt.Sprintf(c.will, i)},
		}
		p.Properties.SetSessionExpiry(c.expiry)
		var ack mqtt.Connack
		device, ack = s.connectAs(pair, c.serverName, p)
		if ack.Reason != c.want {
			t.Fatalf("%+v: got %v", c, ack.Reason)
		}
	}
	// The facts are still known when the policies are read again.
	s.script(`POST /policies/q {"policyDocument":` + policy("Deny * topic/u") + `}
		PUT /target-policies/q ` + target)
	s.publishes(device, "t", true)
	s.publishes(device, "u", false)
}

func TestPoliciesAndRulesLimitTheTopicOfADirectMessage(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	s.config = nodetest.OnSocket(t, "things true", "allow_anonymous true", "acl_file DIR/acl",
		"audit_log DIR/audit", "listener 0 DIR/mqtts", "certfile DIR/crt", "keyfile DIR/key",
		"listener 0 DIR/aws", "protocol aws_api", "certfile DIR/crt", "keyfile DIR/key")
	s.dir, s.config.DataDir = s.config.Dir, s.config.Dir
	s.file("acl", "topic read #\npattern write commands/#\npattern write other\n")
	s.run()
	s.do("POST", "/thing-keys", object{"name": "test", "admin": true}, &s.key)
	lamp := s.connect("lamp", "")
	const send = "POST /connections/lamp/messages?topic="
	s.has(s.send(nil, "iotdata "+send+"unlisted on"), "403 ...the rules")

	sender := selfSigned(s, "sender", time.Hour)
	s.script(`POST /policies/p {"policyDocument":` + quote(`{"Statement":[{"Effect":"Allow",`+
		`"Action":"iot:SendDirectMessage","Resource":"arn:aws:iot:r:1:client/lamp",`+
		`"Condition":{"StringLike":{"iot:Topic":"commands/*"}}},{"Effect":"Deny","Action":"*",`+
		`"Resource":"*","Condition":{"StringEquals":{"iot:Topic":"commands/erase"}}}]}`) + `}
		PUT /target-policies/p {"target":"` + s.register(sender) + `"}`)
	s.has(s.send(sender, send+"other on"), "403 ...no policy allows")
	s.has(s.send(sender, send+"commands/erase on"), "403 ...statement 2 of the policy p denies")
	s.has(s.send(sender, send+"commands/light on"), "200")
	s.gets(lamp, "commands/light on")
	testenv.Until(t, "the audit log has the topic", func() bool {
		text, _ := os.ReadFile(filepath.Join(s.dir, "audit")) // The next attempt may succeed.
		return fits(string(text), `"result":"ok","topic":"commands/light"`)
	})
}
