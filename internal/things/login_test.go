package things_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/cluster/fanout"
	"github.com/uniomq/unio/internal/lib/sigv4"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/internal/things/login"
	"github.com/uniomq/unio/internal/transport/certs"
	"github.com/uniomq/unio/internal/transport/pki"
	"github.com/uniomq/unio/mqtt"
)

func selfSigned(s *site, name string, life time.Duration) *pki.Pair {
	s.Helper()
	pair, err := pki.Issue(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().Add(life),
	}, nil, nil)
	s.check(err)
	return pair
}

// register registers a certificate, and returns its key as a principal.
func (s *site) register(pair *pki.Pair) string {
	s.Helper()
	s.script(`POST /certificate/register-no-ca {"status":"ACTIVE","certificatePem":` +
		quote(string(pair.CertPEM())) + "}")
	return "cert/" + certs.Fingerprint(pair.Cert)
}

func TestPoliciesFollowTheRegistry(t *testing.T) {
	t.Parallel()
	s := start(t)
	pair, expired := selfSigned(s, "cn", time.Hour), selfSigned(s, "cn", -time.Minute)
	logIn := func(with *pki.Pair, want mqtt.ReasonCode) *servertest.Client {
		t.Helper()
		return s.login(s.dial(secure, with), "lamp", "admin?SDK=Go", want)
	}
	logIn(pair, mqtt.NotAuthorized)
	cert := s.register(pair)
	logIn(pair, mqtt.NotAuthorized) // it has no policy
	s.script(`POST /policies/p {"policyDocument":` + policy("Allow iot:Connect client/lamp",
		"Allow iot:Publish topic/${iot:Certificate.Subject.CommonName}/*",
		"Allow iot:Publish topic/floor/${iot:Connection.Thing.Attributes[floor]}") + `}
		POST /policies/quiet {"policyDocument":` + policy("Deny iot:Publish topic/cn/loud") + `}
		PUT /target-policies/p {"target":"` + cert + `"}
		PUT /target-policies/p {"target":"` + s.register(expired) + `"}
		POST /things/lamp {"attributePayload":{"attributes":{"floor":"1"}}}
		POST /thing-groups/house
		POST /thing-groups/hall {"parentGroupName":"house"}
		PUT /thing-groups/addThingToThingGroup {"thingName":"lamp","thingGroupName":"hall"}`)
	logIn(expired, mqtt.NotAuthorized)
	c := logIn(pair, mqtt.Success)
	s.has(s.get("/clients"), strings.TrimPrefix(cert, "cert/"))
	if !c.PublishPacket(mqtt.Publish{Topic: []byte("cn/x"), QoS: 1, Retain: true}).Failed() {
		t.Error("it retains without iot:RetainPublish")
	}
	for _, step := range []struct{ change, allowed, denied string }{
		{"GET /things", "cn/loud", "floor/1"},
		{"PUT /things/lamp/principals ^" + cert, "floor/1", "floor/2"},
		{`PATCH /things/lamp {"attributePayload":{"attributes":{"floor":"2"}}}`, "floor/2", "floor/1"},
		{`PUT /target-policies/quiet {"target":"thinggroup/house"}`, "cn/x", "cn/loud"},
		{
			`POST /policies/quiet/version?setAsDefault=true {"policyDocument":` +
				policy("Deny * topic/cn/x") + "}", "cn/loud", "cn/x",
		},
	} {
		s.script(step.change)
		s.publishes(c, step.allowed, true)
		s.publishes(c, step.denied, false)
	}
	s.has(s.get("/explain?action=publish&topic=cn/x&client=lamp"),
		`"allow":false...statement 1 of the policy quiet denies iot:Publish on topic/cn/x`)
	s.has(s.get("/explain?action=connect&client=lamp&listener="+url.QueryEscape(s.dir+"/mqtts")+
		"&user="+cert[5:]), `"allow":true`)
	s.has(s.get("/things/lamp"), `"connected":true..."subject":"CN=cn"..."name":"quiet"`)
	s.script("PUT /certificates/" + cert[5:] + "?newStatus=INACTIVE")
	if code := servertest.Expect[*mqtt.Disconnect](c).Reason; code != mqtt.NotAuthorized {
		t.Errorf("it is disconnected with %v", code)
	}
	logIn(pair, mqtt.NotAuthorized)
}

func TestTheAWSAPIAllowsWhatPoliciesAllow(t *testing.T) {
	t.Parallel()
	s := start(t)
	pair := selfSigned(s, "cn", time.Hour)
	s.has(s.send(pair, "GET /things/lamp/shadow"), "403")
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow iot:* *", "Deny * thing/x/n") + `}
		POST /policies/lamp {"policyDocument":` + policy("Allow iot:*Thing thing/lamp") + `}
		PUT /target-policies/all {"target":"` + s.register(pair) + `"}`)
	s.has(s.send(pair, "POST /topics/a/b?qos=1 x"), "200")
	s.has(s.send(pair, `POST /things/x/shadow {"state":{}}`), "200")
	s.has(s.send(pair, "GET /things/x/shadow?name=n"), "403 ...statement 2 of the policy all")
	s.has(s.send(pair, "POST /things/x"), "403 ...needs an access key")
	s.has(s.send(pair, "POST /topics/$aws/things/x/shadow/update/delta x"), "403")

	s.do("POST", "/thing-keys", object{"name": "k", "policies": []string{"lamp"}}, &s.key)
	s.script(`POST /things/lamp
		POST /things/other \
			=> 403 ForbiddenException ...no policy allows iot:CreateThing on thing/other
		POST /things/lamp {"thingName":"other"} => "thingName":"lamp"
		POST /things/lamp {"ThingName":"other"} => 400
		iotdata POST /things/lamp => 403 ...for the service iot`)
	s.restart()
	s.script("GET /things/lamp")
	s.do("DELETE", "/thing-keys/"+s.key.ID, nil, nil)
	s.script("GET /things/lamp => 403")
	s.key.ID = ""
	s.script("GET /things/lamp => 403 ...expected a signature")
}

// The lines are those of the manual, with a file in place of the pool's URL.
func TestAUserOfCognitoGetsAPolicy(t *testing.T) {
	t.Parallel()
	manual := string(testenv.ReadFile(t, "../../docs/things-policies.md"))
	_, lines, _ := strings.Cut(manual, "/.well-known/jwks.json\n")
	lines, _, _ = strings.Cut(lines, "```")
	s := newSite(t, "auth_jwt_jwks_file DIR/jwks", lines)
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	s.check(err)
	s.file("jwks", fmt.Sprintf(`{"keys":[{"kty":"RSA","alg":"RS256","kid":"1","e":"AQAB","n":%q}]}`,
		base64.RawURLEncoding.EncodeToString(key.N.Bytes())))
	s.run()
	s.do("POST", "/thing-keys", object{"name": "test", "admin": true}, &s.key)
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, jwt.MapClaims{
		"iss": "https://cognito-idp.eu-west-1.amazonaws.com/POOL_ID", "aud": "APP_CLIENT_ID",
		"token_use": "id", "cognito:username": "ann", "cognito:groups": []string{"owners"},
		"exp": time.Now().Add(time.Hour).Unix(),
	})
	token.Header["kid"] = "1"
	password, err := token.SignedString(key)
	s.check(err)
	c := s.connect("phone", "ann:"+password)
	s.publishes(c, lampShadow+"get", false)
	s.script(`POST /policies/app {"policyDocument":` +
		policy("Allow iot:Connect *", "Allow iot:Publish topic/$aws/things/lamp/*") + `}
		PUT /target-policies/app {"target":"user/ann"}`)
	s.publishes(c, lampShadow+"get", true)
	s.publishes(c, "other", false)
}

func TestAPolicyRefusesOnlyNewSubscriptionsAndCoversWhatARequestNames(t *testing.T) {
	t.Parallel()
	s := start(t)
	pair := selfSigned(s, "cn", time.Hour)
	s.script(`POST /policies/all {"policyDocument":` + policy("Allow * *") + `}
		POST /policies/no {"policyDocument":` + policy("Deny * topicfilter/a", "Deny * thing/x") + `}
		PUT /target-policies/all {"target":"` + s.register(pair) + `"}
		POST /things/x
		POST /thing-groups/g`)
	c := s.login(s.dial(secure, pair), "lamp", "", mqtt.Success)
	c.Subscribe("a", 0)
	c.Subscribe("$share/g/a", 0)
	c.Subscribe("b", 0)
	s.script(`PUT /target-policies/no {"target":"cert/` + certs.Fingerprint(pair.Cert) + `"}`)
	for _, filter := range []string{"a", "$share/h/a"} {
		if code, err := c.TrySubscribe(filter, 0); code != mqtt.NotAuthorized {
			t.Errorf("%s: got %v, %v", filter, code, err)
		}
	}
	c.Publish("a", "kept", 0)
	c.Publish("b", "last", 0)
	s.gets(c, "a kept", "a kept", "b last")

	s.do("POST", "/thing-keys", object{"name": "k", "policies": []string{"all", "no"}}, &s.key)
	s.script(`PUT /thing-groups/addThingToThingGroup {"thingName":"x","thingGroupName":"g"} => 403
		PUT /jobs/j {"targets":["arn:aws:iot:r:1:thing/x"],"document":"{}"} => 403
		PUT /jobs/j {"targets":["thinggroup/g"],"document":"{}"}
		POST /things {"parameters":{"Floor":"1","Id":"1"},"templateBody":` + quote(
		strings.NewReplacer("lamp", "x", "AWS::IoT::Certificate::Id", "Id").Replace(template)) +
		"} => 403")

	s.check(os.Remove(filepath.Join(s.dir, "flow.key")))
	s.restart()
	s.script("GET /things => 403 ...flow_key_file")
	s.has(s.get("/problems"), "flow_key_file")
}

func TestConcurrentChangesLeaveNoHalfOfARelation(t *testing.T) {
	t.Parallel()
	s := start(t)
	cert := s.register(selfSigned(s, "cn", time.Hour))
	const join = `PUT /thing-groups/addThingToThingGroup {"thingName":"x","thingGroupName":"g"}`
	target := `/target-policies/p {"target":"` + cert + `"}`
	together := func(requests ...string) {
		var running sync.WaitGroup
		for _, request := range requests {
			request, principal, _ := strings.Cut(request, " ^")
			running.Go(func() { s.send(nil, request, strings.Fields(principal)...) })
		}
		running.Wait()
	}
	agree := func(a, inA, b, inB string) {
		t.Helper()
		a, b = s.send(nil, a), s.send(nil, b)
		if strings.Contains(a, inA) && !strings.Contains(b, inB) {
			t.Fatalf("%s\n%s", a, b)
		}
	}
	attached := "POST /attached-policies/" + url.PathEscape(cert)
	for range 25 {
		together(`POST /policies/p {"policyDocument":`+policy("Allow * *")+"}",
			"POST /thing-groups/g", "POST /things/x")
		together("PUT "+target, "POST "+target,
			"PUT /things/x/principals ^"+cert, "DELETE /things/x/principals ^"+cert)
		s.has(s.send(nil, attached), "200")
		targets := s.send(nil, "POST /policy-targets/p")
		if strings.Contains(s.send(nil, attached), `"p"`) != strings.Contains(targets, cert) {
			t.Fatalf("the certificate disagrees with %s", targets)
		}
		if strings.Contains(s.send(nil, "GET /things/x/principals"), cert) {
			s.script("GET /principals/things ^" + cert + ` => "x"`)
		}
		together("POST "+target, "DELETE /things/x/principals ^"+cert)
		together("PUT "+target, "DELETE /policies/p", join, "DELETE /thing-groups/g")
		agree(attached, `"p"`, "GET /policies/p", "200 ")
		agree("GET /things/x/thing-groups", `"g"`, "GET /thing-groups/g", "200 ")
	}
}

// When a session moves, the next owner checks the signature of its client again.
func TestASignedURLIsAsOldAsWhenItWasReceived(t *testing.T) {
	inLab(t, func(l *lab) {
		logins := login.New(nil, l.shards, l.registry, fanout.New(nil, nil))
		id, secret, err := l.registry.CreateKey(l.call, "app", true)
		l.check(err)
		address, _, err := v4.NewSigner().PresignHTTP(l.Context(),
			aws.Credentials{AccessKeyID: id, SecretAccessKey: secret},
			httptest.NewRequest(http.MethodGet, "ws://host/mqtt", nil),
			fmt.Sprintf("%x", sha256.Sum256(nil)), login.WebSocketService, "any", time.Now())
		l.check(err)
		receive := func() *auth.Request {
			signature, err := sigv4.Read(httptest.NewRequest(http.MethodGet, address, nil), nil)
			l.check(err)
			text, err := json.Marshal(signature)
			l.check(err)
			offer := &broker.Offer{Signature: string(text)}
			return &auth.Request{Client: &broker.Client{Transport: &broker.Transport{Offer: offer}}}
		}
		early := receive()
		<-time.After(time.Hour)
		for _, r := range []*auth.Request{early, receive()} {
			answer, err := logins.Check(l.Context(), r)
			l.check(err)
			if (answer.Verdict == auth.Allow) != (r == early) {
				l.Errorf("received early: %v, and the answer is %+v", r == early, answer)
			}
		}
	})
}

func TestExplainTakesAPrincipalAndSaysWhenItNeedsAnAddress(t *testing.T) {
	t.Parallel()
	s := start(t)
	cert := s.register(selfSigned(s, "cn", time.Hour))
	s.script(`POST /policies/p {"policyDocument":` + quote(`{"Statement":[{"Effect":"Allow",`+
		`"Action":"*","Resource":"*","Condition":{"IpAddress":{"aws:SourceIp":"10.0.0.0/8"}}}]}`) + `}
		PUT /target-policies/p {"target":"` + cert + `"}`)
	question := "/explain?action=publish&topic=t&client=c&listener=" +
		url.QueryEscape(s.dir+"/mqtts")
	for _, who := range []string{"&user=" + cert, "&fingerprint=" + cert[5:]} {
		s.has(s.get(question+who), `"allow":false...the question has no address`)
		s.has(s.get(question+who+"&address=10.0.0.1"), `"allow":true...allows iot:Publish on topic/t"`)
	}
}
