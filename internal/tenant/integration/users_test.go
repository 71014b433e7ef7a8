// With the race detector, counting 100,000 users takes longer than a request may.

//go:build !race

package integration_test

import (
	"fmt"
	"strings"
	"testing"

	adminclient "github.com/uniomq/unio/internal/admin/client"
	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/lib/state"
	"github.com/uniomq/unio/store"
)

func TestTheOperatorOfATenantAddsUsersUpToALimit(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.check(state.Commit(s.Broker().Store(), func(tx *store.Tx) error {
		for i := range 100_000 - 2 { // ann is there already
			key := fmt.Sprint("a/", i)
			if err := tx.Put(format.TenantUserTable, key, []byte("{}")); err != nil {
				return err
			}
		}
		return nil
	}))
	var key struct{ Secret string }
	s.do("POST", "/keys", object{"name": "a", "tenant": "a", "scopes": []string{"access:*"}}, &key)
	socket := s.config.Parse(t).Admin.Listeners[0].Path
	operator, err := adminclient.New(adminclient.Options{Socket: socket, Key: key.Secret})
	s.check(err)
	password := object{"password": "secret"}
	put := func(user string) error {
		return operator.Do(t.Context(), "PUT", "/tenants/a/users/"+user, nil, password, nil)
	}
	s.check(put("last"))
	if err := put("more"); err == nil || !strings.Contains(err.Error(), "100000 users") {
		t.Errorf("one more user: %v", err)
	}
	s.check(put("ann"))
	s.do("DELETE", "/tenants/a/users/last", nil, nil)
	s.check(put("more"))
	s.do("PUT", "/tenants/a/users/by-the-broker", password, nil)
}
