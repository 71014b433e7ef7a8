package auth

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestACancelledRequestIsNoFaultOfTheBackend(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]func(context.Context, *remote) error{
		"login": func(ctx context.Context, r *remote) error {
			_, err := r.Check(ctx, &Request{named("joe"), nil})
			return err
		},
		"ACL": func(ctx context.Context, r *remote) error {
			return r.call(ctx, asking, named("joe"), func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			})
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := Remote(&fake{name: "f", take: time.Hour}, RemoteOptions{}).(*remote)
			a := New(Options{Listeners: map[string]Listener{"l": {Chain: []Backend{r}}}})
			defer a.Close()
			check := func(ctx context.Context, what string, faults int) {
				if err := request(ctx, r); err == nil || len(a.Faults()) != faults {
					t.Errorf("%s, %s: error %v, faults %q", name, what, err, a.Faults())
				}
			}
			cancelled, cancel := context.WithCancel(t.Context())
			time.AfterFunc(time.Second, cancel)
			check(cancelled, "cancelled", 0)
			late, stop := context.WithTimeout(t.Context(), time.Second)
			defer stop()
			check(late, "past the caller's deadline", 1)
			check(cancelled, "cancelled after a fault", 1)
		})
	}
}
