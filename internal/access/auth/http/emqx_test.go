package http

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/access/auth"
)

func TestPlaceholdersAreEscapedForTheirPlace(t *testing.T) {
	t.Parallel()
	s := serve(t)
	b := s.backend(t, Options{
		URL:       s.URL + "/a%20b/${clientid}?u=${username}",
		Fields:    [][2]string{{"cn", "${cert_common_name}@${peerhost}${$}"}},
		ACLURL:    s.URL + "/${action}/${topic}",
		ACLFields: [][2]string{{"x", "${access} ${qos} ${retain} ${client_attrs.site}"}},
		Header:    http.Header{"X-User": {"${username}"}, "X-Secret": {"${password}"}},
	})
	sent := func(want string) {
		t.Helper()
		got := s.path + " " + s.got + " " + s.header.Get("X-User") + " " + s.header.Get("X-Secret")
		if got != want {
			t.Errorf("sent %s, want %s", got, want)
		}
	}
	r := request()
	r.Client.ID, r.Client.Username = "a/b?c d", "j&e"
	r.Client.Transport = &broker.Transport{CommonName: "dev"}
	if a, err := b.Check(t.Context(), r); err != nil || a.Verdict != auth.Allow {
		t.Errorf("%v, %v", a.Verdict, err)
	}
	sent(`/a%20b/a%2Fb%3Fc%20d?u=j%26e {"cn":"dev@192.0.2.7$"} j&e se"cret&x`)
	r.Client.Attributes = map[string][]string{"site": {"here"}}
	q := broker.Access{
		Client: r.Client, Action: broker.ActionSubscribe, Topic: []byte("+/#"), QoS: 2,
	}
	if says, err := b.Ask(t.Context(), q); err != nil || says != acl.SaysYes {
		t.Errorf("%v, %v", says, err)
	}
	sent(`/subscribe/%2B%2F%23 {"x":"1 2 false here"} j&e `)
	for id, user := range map[string]string{
		"..": "joe", "../x": "joe", "c": "a\r\nb", "d": "joe ",
	} {
		r.Client.ID, r.Client.Username = id, user
		if a, err := b.Check(t.Context(), r); err != nil || a.Verdict != auth.Deny {
			t.Errorf("%q, %q: %v, %v", id, user, a.Verdict, err)
		}
	}
}

func TestResponsesForEMQXAreUnderstood(t *testing.T) {
	t.Parallel()
	s := serve(t)
	b := s.backend(t, Options{})
	const allow = `{"result":"allow",`
	for body, want := range map[string]string{
		allow + `"is_superuser":0}`:            "allow",
		allow + `"is_superuser":"false"}`:      "allow",
		allow + `"is_superuser":"yes"}`:        "allow",
		allow + `"is_superuser":null}`:         "allow",
		allow + `"is_superuser":2}`:            "allow superuser",
		allow + `"is_superuser":"true"}`:       "allow superuser",
		allow + `"clientid_override":"c&1"}`:   "allow",
		allow + `"clientid_override":"other"}`: "deny",
		"result=allow&is_superuser=1":          "allow superuser",
		"result=deny":                          "deny",

		allow + `"acl":[{"permission":"allow","action":"pub","topic":"meters/#"},` +
			`{"permission":"allow","action":"subscribe","topic":"news","qos":1}]}`: "allow acl",
	} {
		s.kind, s.body = "application/json", body
		if body[0] != '{' {
			s.kind = formType
		}
		a, err := b.Check(t.Context(), request())
		got := a.Verdict.String()
		if a.Attributes["superuser"] != nil {
			got += " superuser"
		}
		if a.Grant != nil {
			got += " acl"
		}
		if err != nil || got != want {
			t.Errorf("%s: %s, %v; want %s", body, got, err, want)
		}
	}
}

func TestNumbersAndBooleansBecomeAttributes(t *testing.T) {
	t.Parallel()
	s := serve(t)
	s.body = `{"result":"allow","client_attrs":{"a":"x", "b": 12345678901, "c":true,` +
		`"superuser":true,"is_superuser":1}}`
	a, err := s.backend(t, Options{}).Check(t.Context(), request())
	if err != nil || fmt.Sprint(a.Attributes) != "map[a:[x] b:[12345678901] c:[true]]" {
		t.Errorf("got %v, %v", a.Attributes, err)
	}
}
