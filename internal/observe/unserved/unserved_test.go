package unserved

import (
	"fmt"
	"testing"

	"github.com/uniomq/unio/broker"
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
