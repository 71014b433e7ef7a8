package auth_test

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/auth"
)

func TestAUserWhoHasMovedDoesNotKeepTheTenant(t *testing.T) {
	t.Parallel()
	type attributes = map[string][]string
	c := &broker.Client{
		Tenant: &broker.Tenant{Name: "a"}, Attributes: attributes{"org": {"a"}, "site": {"x"}},
	}
	if !auth.KeepsTenant(c, attributes{"org": {"a"}, "site": {"y"}}) ||
		auth.KeepsTenant(c, attributes{"org": {"b"}, "site": {"x"}}) || auth.KeepsTenant(c, nil) {
		t.Error("only the attribute with the tenant must count")
	}
}
