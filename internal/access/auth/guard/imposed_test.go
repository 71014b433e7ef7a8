package guard

import (
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/lib/clock"
	"github.com/uniomq/unio/store/memory"
)

func loaded(t *testing.T, s *memory.Store) *List {
	t.Helper()
	l := NewList(nil)
	if err := l.Load(s); err != nil {
		t.Fatal(err)
	}
	return l
}

func impose(t *testing.T, l *List, b Imposed) Imposed {
	t.Helper()
	b, err := l.Impose(b)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestABanByAnOperatorCoversWhoHasAllThatItNames(t *testing.T) {
	t.Parallel()
	network := netip.MustParsePrefix("10.1.0.0/16")
	joe := auth.Login{Client: "a", User: "Joe", Address: netip.MustParseAddr("10.1.2.3")}
	for _, c := range []struct {
		ban    Imposed
		covers bool
	}{
		{Imposed{Client: "a"}, true},
		{Imposed{Client: "A"}, false},
		{Imposed{User: "JOE"}, true},
		{Imposed{User: "jo"}, false},
		{Imposed{Address: network}, true},
		{Imposed{Client: "a", User: "joe", Address: network}, true},
		{Imposed{Client: "b", User: "joe", Address: network}, false},
		{Imposed{User: "joe", Address: netip.MustParsePrefix("10.2.0.0/16")}, false},
	} {
		c.ban.ID = "x"
		l := loaded(t, memory.New())
		impose(t, l, c.ban)
		if c.ban.Covers(joe) != c.covers || (l.Find(joe) != nil) != c.covers {
			t.Errorf("%+v covers the client: %v", c.ban, !c.covers)
		}
		if c.ban.Address.IsValid() && l.Find(auth.Login{Client: "a", User: "joe"}) != nil {
			t.Errorf("%+v covers a client of a Unix socket", c.ban)
		}
	}
}

func TestABanByAnOperatorEndsAndOutlivesARestart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := memory.New()
		l, eve := loaded(t, s), auth.Login{User: "eve"}
		first := impose(t, l, Imposed{ID: "1", User: "eve", Until: time.Now().Add(time.Hour)})
		again := impose(t, l, Imposed{ID: "2", User: "eve", Until: time.Now().Add(2 * time.Hour)})
		if again.ID != first.ID || len(l.All()) != 1 {
			t.Errorf("the same ban is there twice: %+v", l.All())
		}
		g := ForClients{New(Options{}), loaded(t, s)}
		if !g.Banned(eve) || g.WhyBanned(eve) == "" || g.Banned(auth.Login{User: "joe"}) {
			t.Error("after a restart, the ban is not the same")
		}
		time.Sleep(2 * time.Hour)
		if g.Banned(eve) || len(l.All()) != 0 {
			t.Error("the ban does not end")
		}
		impose(t, l, Imposed{ID: "3", Client: "a"})
		if all := *loaded(t, s).inForce.Load(); len(all) != 1 {
			t.Errorf("the store keeps bans that have ended: %+v", all)
		}
		if lifted, err := l.Lift("3"); !lifted || err != nil || l.Find(auth.Login{Client: "a"}) != nil {
			t.Errorf("lifted: %v, %v", lifted, err)
		}
		if lifted, err := l.Lift("3"); lifted || err != nil {
			t.Errorf("lifted again: %v, %v", lifted, err)
		}
	})
}

func TestOperatorsImposeALimitedNumberOfBans(t *testing.T) {
	t.Parallel()
	l := loaded(t, memory.New())
	for i := range MaxImposed {
		impose(t, l, Imposed{ID: fmt.Sprint(i), Client: fmt.Sprint(i)})
	}
	if _, err := l.Impose(Imposed{ID: "x", Client: "x"}); !errors.Is(err, ErrFull) {
		t.Errorf("one more: %v", err)
	}
}

func TestABanLastsAsLongIfTheClockIsSet(t *testing.T) {
	defer clock.Shift(0)
	for _, by := range []time.Duration{48 * time.Hour, -48 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			clock.Shift(0)
			s := memory.New()
			l, now := loaded(t, s), clock.Now()
			impose(t, l, Imposed{ID: "a", Client: "c", Since: now, Until: now.Add(time.Hour)})
			clock.Shift(by)
			l.ClockSet(by)
			for _, want := range []bool{true, false} {
				time.Sleep(40 * time.Minute)
				for _, list := range []*List{l, loaded(t, s)} {
					if got := list.Find(auth.Login{Client: "c"}) != nil; got != want {
						t.Errorf("%v: banned is %v at %v", by, got, time.Since(now))
					}
				}
			}
		})
	}
}

func TestABanOfAnEarlierRunKeepsItsDatesUnlessTheClockHasLeapt(t *testing.T) {
	defer clock.Shift(0)
	s, now := memory.New(), clock.Now()
	impose(t, loaded(t, s), Imposed{ID: "a", Client: "c", Since: now, Until: now.Add(time.Hour)})
	l := NewList(nil)
	l.AgeOf = func(int64) time.Duration { return time.Minute }
	if err := l.Load(s); err != nil {
		t.Fatal(err)
	}
	for shift, holds := range map[time.Duration]bool{
		time.Minute: true, 2 * time.Hour: false, 2 * clock.Unbelievable: true,
	} {
		clock.Shift(shift)
		l.ClockSet(shift)
		ban := l.Find(auth.Login{Client: "c"})
		if ban != nil != holds || holds && !ban.Since.Equal(now) {
			t.Errorf("after a jump of %v, the ban is %v", shift, ban)
		}
	}
}
