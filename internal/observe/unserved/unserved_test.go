package unserved

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
)

func TestATenantReplacesOnlyItsOwnUses(t *testing.T) {
	t.Parallel()
	var uses Uses
	subscribe := func(tenant string, id int) {
		c := &broker.Client{ID: fmt.Sprint(id), Tenant: &broker.Tenant{Name: tenant}}
		uses.Subscribed(c, broker.TenantPrefix(tenant)+"$queue/jobs", 0)
	}
	subscribe("quiet", 1)
	for id := range 2 * maxUses {
		subscribe("greedy", id)
	}
	if all := uses.List(); len(all) != maxUses || all[maxUses-1].Tenant != "quiet" {
		t.Errorf("the uses are %+v", all)
	}
}

func TestOnlyPrefixesThatAreNotServedAreListed(t *testing.T) {
	t.Parallel()
	served := "$queue/"
	uses := Uses{Served: func(_, prefix string) bool { return prefix == served }}
	uses.SetListeners([]config.Listener{{MountPoint: "site/"}})
	for _, filter := range []string{
		"$queue/jobs", "site/$history/5/#", "$tenant/acme/$s/earliest/#", "$stream/a", "a/$s/b",
	} {
		uses.Subscribed(&broker.Client{ID: "c"}, filter, 0)
	}
	served = "$stream/"
	var got []string
	for _, u := range uses.List() {
		got = append(got, u.MountPoint+u.Prefix)
	}
	if want := "[$tenant/acme/$s/ site/$history/]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
