package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

func TestTheRequestsOfATenantTakeTurns(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a := &API{shares: newShares(nil)}
		a.Use(Settings{})
		greedy, quiet := &Caller{Tenant: "greedy"}, &Caller{Tenant: "quiet"}
		for _, c := range []*Caller{greedy, quiet} {
			release, _ := a.open(c, httptest.NewRequest(http.MethodGet, "/", nil))
			defer release()
		}
		getsTurn := func(c *Caller, patience time.Duration) bool {
			ctx, cancel := context.WithTimeout(WithCaller(t.Context(), c), patience)
			defer cancel()
			leave, p := TakeTurn(ctx)
			if p == nil {
				t.Cleanup(leave)
			}
			return p == nil
		}
		for range maxWorking() {
			getsTurn(greedy, time.Millisecond)
		}
		if getsTurn(greedy, time.Millisecond) || !getsTurn(quiet, time.Millisecond) {
			t.Error("the wrong tenant waits")
		}
		if !getsTurn(greedy, 2*longRequest) {
			t.Error("a request that lasts holds up the next one")
		}
		if getsTurn(greedy, timeout) {
			t.Error("a second request that lasts has made room, too")
		}
	})
}
