package acl_test

import (
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
)

// The name of a listener has its port, which may differ between the nodes of a cluster.
func TestWhatAnotherNodeHasAcceptedMayEnterATenant(t *testing.T) {
	t.Parallel()
	a := acl.New(acl.Options{Tenants: true, Listeners: map[string][]*acl.Rules{"here": nil}})
	for c, want := range map[*broker.Client]bool{
		{Listener: "there", Partial: true}: true,
		{Listener: "here", Partial: true}:  false,
		{Listener: "there"}:                false,
	} {
		q := broker.Access{Client: c, Action: broker.ActionWill, Topic: []byte("$tenant/a/t")}
		if got := a.Authorize(q); got != want {
			t.Errorf("%s, partial %v: got %v", c.Listener, c.Partial, got)
		}
	}
}
