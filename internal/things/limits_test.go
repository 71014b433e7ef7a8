package things_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/testkit/servertest"
	"github.com/uniomq/unio/mqtt"
)

// addTenant creates a tenant, and uses its access key from now on. It returns one of its clients.
func (s *site) addTenant(name string, filters ...string) *servertest.Client {
	s.Helper()
	s.do("POST", "/tenants", object{"name": name}, nil)
	s.do("PUT", "/tenants/"+name+"/users/ann", object{"password": "x"}, nil)
	s.do("POST", "/thing-keys?tenant="+name, object{"name": "k", "admin": true}, &s.key)
	return s.connect("lamp", "ann@"+name+":x", filters...)
}

// operatorOf returns a client of the admin API with a key of a tenant.
func (s *site) operatorOf(tenant string) *client.Client {
	s.Helper()
	var key struct{ Secret string }
	scopes := []accounts.Scope{accounts.Publish}
	s.do("POST", "/keys", object{"name": tenant, "tenant": tenant, "scopes": scopes}, &key)
	c, err := client.New(client.Options{Socket: s.config.AdminSocket, Key: key.Secret})
	s.check(err)
	return c
}

func TestAllRequestsHaveALimitOfDepth(t *testing.T) {
	t.Parallel()
	s := start(t)
	deep := strings.Repeat(`{"a":`, 100) + "1" + strings.Repeat("}", 100)
	const want = "limit of 64 levels"
	for _, request := range []string{
		"POST /things/lamp " + deep,
		"iotdata POST /things/lamp/shadow " + deep,
		`POST /policies/p {"policyDocument":` + quote(deep) + "}",
		`PUT /jobs/j {"targets":["thing/lamp"],"document":` + quote(deep) + "}",
		`POST /provisioning-templates {"templateName":"t","templateBody":` + quote(deep) + "}",
	} {
		s.has(s.send(nil, request), "400 ..."+want)
	}
	c := s.connect("lamp", "", lampShadow+"update/rejected")
	for _, topic := range []string{lampShadow + "update", "$aws/things/lamp/jobs/get"} {
		c.Publish(topic, deep, 0)
		s.gets(c, topic+"/rejected ..."+want)
	}
}

func TestATenantsPublishByHTTPIsCountedAndCannotUseReservedTopics(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.addTenant("a")
	s.script(`iotdata POST /topics/t four
		iotdata POST /topics/%24share/g/t?retain=true x => 403
		iotdata POST /topics/%24SYS/t x => 403`)
	if m := s.Broker().Retained().Get("$tenant/a/$share/g/t"); m != nil {
		t.Errorf("retained: %v", m)
	}
	s.has(s.get("/usage?tenant=a"), `"messages_in":3,...bytes_in":6`)
}

func TestShadowUpdatesOfATenantsOperatorCountForItsRate(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.addTenant("a")
	s.do("PATCH", "/tenants/a",
		object{"limits": "limit per=tenant messages=1/h burst=2 over=refuse"}, nil)
	operator := s.operatorOf("a")
	update := object{"state": object{"desired": object{"on": true}}}
	for i := range 3 {
		err := operator.Do(t.Context(), "POST", "/things/lamp/shadow", nil, update, nil)
		if refused := err != nil && strings.Contains(err.Error(), "a limit"); refused != (i == 2) {
			t.Errorf("update %d: %v", i, err)
		}
	}
	s.do("POST", "/things/lamp/shadow?tenant=a", update, nil)
}

func TestAFloodOfRequestsIsRefusedOnlyForItsTenant(t *testing.T) {
	t.Parallel()
	s := start(t)
	greedy, quiet := s.addTenant("greedy"), s.addTenant("quiet", lampShadow+"update/accepted")
	const update = `{"state":{"reported":{"on":true}}}`
	large := make([]string, 500) // Its updates are slower than their arrival.
	for i := range large {
		large[i] = fmt.Sprintf(`"k%d":1`, i)
	}
	greedy.Publish(lampShadow+"update", `{"state":{"desired":{`+strings.Join(large, ",")+`}}}`, 1)
	flood := &mqtt.Publish{Topic: []byte(lampShadow + "update"), Payload: []byte(update)}
	for range 2 {
		for range 15_000 {
			greedy.Send(flood)
		}
		greedy.Ping()
		if code := quiet.Publish(lampShadow+"update", update, 1); code.Failed() {
			t.Fatalf("the quiet tenant: %v", code)
		}
		s.gets(quiet, "update/accepted")
	}
	if problems := s.get("/problems"); strings.Contains(problems, "disk") {
		t.Errorf("the problems are %s", problems)
	}
}
