package bench

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/mqtt"
)

// fleet starts a broker that checks numbered passwords, and creates the sessions of five clients.
// It returns the options with which they reconnect. Each of their attempts calls intercept.
func fleet(t *testing.T, intercept func(ctx context.Context, user string) error) Options {
	t.Helper()
	var created atomic.Bool
	check := func(ctx context.Context, c *broker.Client, password []byte) error {
		if string(password) != "secret"+strings.TrimPrefix(c.Username, "user") {
			return mqtt.BadUserNameOrPassword
		}
		if created.Load() && intercept != nil {
			return intercept(ctx, c.Username)
		}
		return nil
	}
	_, addr := serve(t, broker.Options{Authenticator: broker.AuthenticatorFunc(check)}, nil)
	o := Options{
		Scenario: Idle, Broker: addr, Connections: 5, Stored: true, Run: "fleet",
		Username: "user", Password: "secret", Numbered: true, KeepAlive: 300,
	}
	mustRun(t, o)
	created.Store(true)
	o.Scenario = Reconnect
	return o
}

func TestReconnectRepeatsARefusedAttempt(t *testing.T) {
	t.Parallel()
	var refused atomic.Bool
	p := mustRun(t, fleet(t, func(_ context.Context, user string) error {
		if user == "user3" && !refused.Swap(true) {
			return mqtt.ServerBusy
		}
		return nil
	})).last()
	if p.Count != 5 || *p.Attempts != (Attempts{Refused: 1}) || p.Seconds < retryPause.Seconds() {
		t.Errorf("%+v, %+v", *p, *p.Attempts)
	}
}

func TestReconnectRepeatsAnAttemptThatTimedOut(t *testing.T) {
	t.Parallel()
	var stalled atomic.Bool
	o := fleet(t, func(ctx context.Context, user string) error {
		if user == "user3" && !stalled.Swap(true) {
			<-ctx.Done()
			return ctx.Err()
		}
		return nil
	})
	o.Timeout = 300 * time.Millisecond
	p := mustRun(t, o).last()
	// On a loaded machine, other attempts may time out too.
	if p.Count != 5 || p.Attempts.TimedOutOnce+p.Attempts.TimedOutTwice == 0 {
		t.Errorf("%+v, %+v", *p, *p.Attempts)
	}
}

func TestEachClientCountsUnderItsNumberOfTimeouts(t *testing.T) {
	t.Parallel()
	var s storm
	for _, nthTimeout := range []int{1, 1, 0, 1, 2, 3} {
		s.countFailure(errors.New("failed"), nthTimeout)
	}
	if want := (Attempts{TimedOutOnce: 2, TimedOutTwice: 1, Refused: 1}); s.attempts != want {
		t.Errorf("%+v, expected %+v", s.attempts, want)
	}
}

func TestReconnectEndsWhereARetryCannotHelp(t *testing.T) {
	t.Parallel()
	o := fleet(t, nil)
	wrongPassword, otherRun := o, o
	wrongPassword.Password, otherRun.Run = "guess", "other"
	for want, o := range map[string]Options{
		"bad user name or password": wrongPassword, "no session for other-": otherRun,
	} {
		if _, err := Run(t.Context(), o, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v, expected %q", err, want)
		}
	}
}
