package ldap

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

func backend(t *testing.T, o Options) *Backend {
	t.Helper()
	b, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = b.Close() })
	return b
}

func ask(t *testing.T, b *Backend, user, password string) (auth.Answer, error) {
	t.Helper()
	return b.Check(t.Context(), &auth.Request{
		Client: &broker.Client{Username: user, HasUsername: true}, Password: []byte(password),
	})
}

func TestInvalidOptionsAreRefused(t *testing.T) {
	t.Parallel()
	urls := []string{"ldap://h"}
	for _, o := range []Options{
		{},
		{URLs: urls},
		{URLs: urls, DN: "uid=%u", Filter: "(uid=%u)"},
		{URLs: urls, DN: "uid=joe"},
		{URLs: urls, Filter: "uid=%u)"},
		{URLs: urls, Filter: "(uid=joe)"},
		{URLs: []string{"http://h"}, DN: "uid=%u"},
		{URLs: []string{"ldaps://h"}, StartTLS: true, DN: "uid=%u"},
		{URLs: []string{"ldap://h/dc=x"}, DN: "uid=%u"},
		{URLs: urls, DN: "uid=%u", CA: []byte("x")},
		{URLs: urls, DN: "uid=%u", GroupFilter: "(member=%c)"},
	} {
		if b, err := New(o); err == nil {
			t.Errorf("%+v is accepted: %v", o, b)
		}
	}
}
