package metering

import (
	"errors"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	acme     = Key{OfTenant, "acme"}
	errLimit = errors.New("the limit")
)

func limited(all *Accounts, of Resource, most int64) *Meter {
	m := all.NewMeter(acme)
	m.SetLimits([]Limit{{acme, of, most, func() error { return errLimit }}})
	return m
}

func TestASharedObjectCountsOnceForAnAccount(t *testing.T) {
	var all Accounts
	first, second, object := all.NewMeter(acme), all.NewMeter(acme), new(int)
	first.Hold(Buffered, object, 1000)
	second.Hold(Buffered, object, 1000)
	first.Release(Buffered, object)
	if got := all.Used(acme, Buffered); got != 1000 {
		t.Errorf("with one holder left: %d", got)
	}
	second.Release(Buffered, object)
	if got := all.Used(acme, Buffered); got != 0 {
		t.Errorf("without a holder: %d", got)
	}
}

func TestAnAccountOutlivesItsMetersWhileItHoldsSomething(t *testing.T) {
	var all Accounts
	old := all.NewMeter(acme)
	old.Set(Session, 500)
	old.Add(Buffered, 9000)
	old.Close()
	all.Sweep()
	if memory, buffered := all.Used(acme, Memory), all.Used(acme, Buffered); memory != 0 ||
		buffered != 9000 {
		t.Errorf("after Close: memory %d, buffered %d", memory, buffered)
	}
	old.Add(Buffered, -9000)
	all.AddMemory(acme, 10)
	all.Sweep()
	all.AddMemory(acme, -10)
	all.Sweep()
	if len(all.byKey)+len(all.unused) != 0 {
		t.Errorf("accounts are left: %v", all.byKey)
	}
}

func TestMessagesLeaveMemoryForSubscriptionsAndLogins(t *testing.T) {
	m := limited(new(Accounts), Memory, 800)
	ends := map[Purpose]int64{ForMessage: 600, ForStoredSession: 700, ForLogin: 800}
	for purpose, most := range ends {
		if m.CheckMemory(purpose, most) != nil || m.CheckMemory(purpose, most+1) == nil {
			t.Errorf("the purpose %d does not end at %d", purpose, most)
		}
	}
}

func TestWhatIsStoredBeyondTheLimitLeavesRoomForConnections(t *testing.T) {
	var all Accounts
	all.AddMemory(acme, 5000)
	m := limited(&all, Memory, 800)
	if m.CheckMemory(ForStoredSession, 1) == nil || m.CheckMemory(ForLogin, 100) != nil {
		t.Error("only connections should fit")
	}
	m.Set(Connection, 60)
	if m.CheckMemory(ForLogin, 40) != nil || m.CheckMemory(ForLogin, 41) == nil {
		t.Error("connections do not have an eighth")
	}
}

func TestAClientThatStallsGetsHalfOfWhatIsLeft(t *testing.T) {
	var all Accounts
	for _, want := range []int64{500_000, 250_000, 125_000} {
		m, held := limited(&all, Buffered, 1_001_000), int64(0)
		for m.AllowsBacklog(held + 1000) {
			m.Add(Buffered, 1000)
			held += 1000
		}
		if held < want || held > want+1000 {
			t.Errorf("it holds %d, want %d", held, want)
		}
	}
}

func TestTheLowestLimitOfAnAccountCounts(t *testing.T) {
	m := new(Accounts).NewMeter(acme)
	exceeded := func() error { return errLimit }
	m.SetLimits([]Limit{
		{acme, Memory, 900, exceeded},
		{acme, Memory, 100, exceeded},
		{Key{OfClient, "not charged"}, Memory, 1, exceeded},
	})
	if m.CheckMemory(ForLogin, 100) != nil || m.CheckMemory(ForLogin, 101) == nil {
		t.Error("the limit is not 100")
	}
}

func TestAnIPv6NetworkHasOneAccount(t *testing.T) {
	key := func(ip string) Key { return AddressKey(netip.MustParseAddr(ip)) }
	if key("2001:db8::1") != key("2001:db8::2") || key("2001:db8::1") == key("2001:db8:1::1") ||
		key("192.0.2.1") == key("192.0.2.2") {
		t.Error("accounts are not by IPv4 address and IPv6 /64")
	}
}

func TestGoroutinesOfAnAccountTakeTurnsInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var all Accounts
		first, order := limited(&all, CPUs, 1).AwaitTurn(), ""
		for _, name := range []string{"a", "b", "c"} {
			go func() {
				defer limited(&all, CPUs, 1).AwaitTurn().End()
				order += name
			}()
			synctest.Wait()
		}
		all.NewMeter(Key{OfTenant, "other"}).AwaitTurn().End()
		if order != "" {
			t.Fatalf("%q did not wait", order)
		}
		first.End()
		synctest.Wait()
		if order != "abc" {
			t.Errorf("the order is %q", order)
		}
	})
}

func TestAnAccountLeavesTheEventLoopUntilItHasPaid(t *testing.T) {
	m, began := limited(new(Accounts), CPUs, 1), time.Now()
	m.UsedLoop(began, 10*time.Millisecond)
	if m.MayUseLoop(began.Add(30*time.Millisecond)) ||
		!m.MayUseLoop(began.Add(40*time.Millisecond)) {
		t.Error("10 ms of a loop do not cost 40 ms")
	}
}

func TestAllKindsOfWorkOfATenantShareOneBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := &Accounts{CPUsOf: func(string) int64 { return 1 }}
		key := Key{OfTenant, "greedy"}
		meter := all.NewMeter(key)
		meter.SetLimits([]Limit{{Key: key, Of: CPUs, Max: 1}})
		const pieces = 1000
		began := time.Now()
		var working sync.WaitGroup
		for kind := range 4 {
			working.Go(func() {
				for range pieces {
					end := func() {}
					if kind == 0 {
						end = meter.AwaitTurn().End
					} else if all.AwaitBudget(t.Context(), "greedy") == nil {
						end = all.BeginWork("greedy").End
					}
					<-time.After(time.Millisecond)
					end()
				}
			})
		}
		<-time.After(time.Second)
		all.BeginWork("quiet").End()
		_ = all.AwaitBudget(t.Context(), "quiet") // The context does not end.
		if waited := time.Since(began) - time.Second; waited > 0 {
			t.Errorf("another tenant has waited for %v", waited)
		}
		working.Wait()
		want := 4 * pieces * time.Millisecond
		if took := time.Since(began); (took - want).Abs() > 2*credit {
			t.Errorf("work for %v has taken %v on one processor", want, took)
		}
	})
}
