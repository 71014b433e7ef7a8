package broker_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/internal/testkit/memnet"
	"github.com/uniomq/unio/mqtt"
)

// exhaustedQuota is a Limiter whose only limit is that nothing more can be stored.
type exhaustedQuota struct{}

func (q exhaustedQuota) Quota(context.Context, *broker.Client) broker.Quota { return q }
func (q exhaustedQuota) TenantQuota(_, _ string) (broker.Quota, bool)       { return q, true }
func (exhaustedQuota) Allowance(*broker.Client, string) broker.Allowance    { return noLimits{} }

func (exhaustedQuota) Fits(broker.Demand) bool  { return false }
func (exhaustedQuota) Take(broker.Demand) error { return mqtt.QuotaExceeded }

// noLimits is an Allowance for a client that only connects.
type noLimits struct{ broker.Allowance }

func (noLimits) Enter(broker.Allowance, broker.Entry) error { return nil }
func (noLimits) Leave()                                     {}
func (noLimits) End()                                       {}
func (noLimits) Cap(broker.Cap) int64                       { return 0 }

func TestTheQuotaOfATenantAlsoLimitsASessionWithoutSubscriptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := serve(t, broker.Options{Limiter: exhaustedQuota{}})
		l, acme := memnet.Listen(), &broker.Tenant{Name: "acme"}
		go func() {
			_ = b.ServeListener(l, broker.ListenerOptions{ // It ends with the broker.
				TenantOf: func(*broker.Client) *broker.Tenant { return acme },
			})
		}()
		connect(t, l, stored("dev"))
		synctest.Wait()
		s, ok := b.Session("dev", broker.TenantPrefix(acme.Name))
		if !ok {
			t.Fatal("there is no session")
		}
		d := broker.Direct{Topic: "cmd", QoS: 1, Timeout: time.Second}
		receipt, err := s.SendDirect(t.Context(), d)
		if !errors.Is(err, mqtt.QuotaExceeded) || receipt.Sent {
			t.Errorf("got %+v, %v", receipt, err)
		}
	})
}
