package policy_test

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/things/policy"
)

func TestADecisionForATenantHasALimitOfWork(t *testing.T) {
	t.Parallel()
	slow := `"arn:aws:iot:r:1:topic/*` + strings.Repeat("a", 500) + `b",`
	p, err := policy.Parse("p", `{"Statement":{"Effect":"Allow","Action":"iot:Publish",`+
		`"Resource":[`+strings.Repeat(slow, 10)+`"*"]}}`)
	if err != nil {
		t.Fatal(err)
	}
	decide := func(ofTenant bool, topic string) policy.Verdict {
		rights := policy.Bind([]*policy.Policy{p}, &policy.Facts{OfTenant: ofTenant})
		return rights.Decide(policy.Publish, []byte("topic/"+topic))
	}
	long := strings.Repeat("a", 1000)
	if v := decide(true, long); v.Allow || !strings.Contains(v.By, "200,000 steps") {
		t.Errorf("a tenant gets %+v", v)
	}
	if !decide(false, long).Allow || !decide(true, strings.Repeat("c", 1000)).Allow {
		t.Error("a cheap decision, or one without a tenant, is a denial")
	}
}
