package limit

import (
	"strings"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/access/acl"
	"github.com/uniomq/unio/internal/lib/limits/metering"
)

type fixedRules struct{ rules *acl.TenantRules }

func (f fixedRules) Rules() *acl.TenantRules { return f.rules }

func TestLimitsOfATenantsLogs(t *testing.T) {
	t.Parallel()
	const all = "limit per=tenant streams=20 stream_bytes=5G delayed=2k"
	const low = "default allow\nlimit per=tenant streams=2 stream_bytes=1M delayed=3"
	for _, c := range []struct {
		name, limits, rules string
		streams, delayed    int
		bytes               int64
	}{
		{name: "defaults", streams: 10, delayed: 1000},
		{name: "set by operators", limits: all, streams: 20, bytes: 5e9, delayed: 2000},
		{name: "lowered by itself", limits: all, rules: low, streams: 2, bytes: 1e6, delayed: 3},
		{name: "not raised by itself", rules: "default allow\n" + all, streams: 10, delayed: 1000},
	} {
		rules, _, err := acl.ParseTenant("acme", c.limits, c.rules)
		if err != nil {
			t.Fatal(err)
		}
		l := New(nil, acl.New(acl.Options{}), nil, new(metering.Accounts))
		tenant := &broker.Tenant{Name: "acme", Owner: fixedRules{rules}}
		streams, bytes := l.StreamLimits(tenant)
		delayed := l.DelayedLimit(tenant)
		if streams != c.streams || bytes != c.bytes || delayed != c.delayed {
			t.Errorf("%s: got %d streams, %d bytes, %d delayed", c.name, streams, bytes, delayed)
		}
	}
}

func TestLimitsOfLogsAreOnlyForWholeTenants(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"limit streams=1":                     "expected per=tenant with streams",
		"limit per=user stream_bytes=1G":      "expected per=tenant with stream_bytes",
		"limit user=a per=tenant delayed=1":   "expected no condition but tenant",
		"limit per=tenant delayed=some":       "delayed: expected a number",
		"limit per=tenant stream_bytes=1 day": "expected a condition",
	} {
		_, err := acl.ParseRules("rules", []byte(line))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", line, err, want)
		}
	}
}
