package integration_test

import (
	"testing"

	"github.com/uniomq/unio/mqtt"
)

func TestANewUserOfATenantIsNoLongerBanned(t *testing.T) {
	t.Parallel()
	s := start(t, "auth_ban_attempts 1")
	joe := login("x", "joe@a", "secret")
	s.at(0, joe, mqtt.NotAuthorized)
	s.do("PUT", "/tenants/b/users/joe", object{"password": "secret"}, nil)
	s.at(0, joe, mqtt.Banned)
	s.do("PUT", "/tenants/a/users/joe", object{"password": "secret"}, nil)
	s.at(0, joe, mqtt.Success)
}
