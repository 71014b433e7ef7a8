package admin_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"sync"
	"testing"

	"github.com/uniomq/unio/broker"
	"github.com/uniomq/unio/config"
	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/testkit/testenv"
)

// openBehindProxy starts an admin listener that takes the addresses from X-Forwarded-For.
func openBehindProxy(t *testing.T, o admin.Options) *door {
	t.Helper()
	o.Accounts, o.Log = accounts.New(func(*auth.Passwords) {}, nil), slog.New(slog.DiscardHandler)
	d := &door{t: t, accounts: o.Accounts, api: admin.New(o)}
	t.Cleanup(d.api.Close)
	d.serve(config.Listener{ForwardedFor: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}})
	return d
}

func TestAnAddressHasFewSearchesAndLoginsOpen(t *testing.T) {
	t.Parallel()
	login := object{"name": "ann", "password": "annann"}
	for _, c := range []struct {
		method, path string
		body         any
	}{
		{"GET", "/manual/search?q=tls", nil},
		{"GET", "/manual/search.json?q=tls", nil},
		{"GET", "/manual/%73earch?q=tls", nil},
		{"POST", "/api/v1/login", login},
	} {
		t.Run(c.path, func(t *testing.T) {
			t.Parallel()
			const callers, admitted = 32, 8
			mayEnd := make(chan struct{})
			d := openBehindProxy(t, admin.Options{
				Manual: func() http.Handler {
					return http.HandlerFunc(func(http.ResponseWriter, *http.Request) { <-mayEnd })
				},
				Login: func(context.Context, *broker.Client, []byte) error {
					<-mayEnd
					return nil
				},
			})
			d.addUser("ann", accounts.Admin)
			statuses := make(chan int, callers)
			var requests sync.WaitGroup
			for range callers {
				requests.Go(func() {
					status, _ := d.ask(&http.Client{}, c.method, c.path, c.body,
						"X-Forwarded-For", "192.0.2.1")
					statuses <- status
				})
			}
			end := sync.OnceFunc(func() { close(mayEnd) })
			defer requests.Wait()
			defer end()
			testenv.Until(t, "the requests beyond the limit are answered",
				func() bool { return len(statuses) == callers-admitted })
			for range callers - admitted {
				if status := <-statuses; status != http.StatusTooManyRequests {
					t.Errorf("a request beyond the limit has status %d", status)
				}
			}
			requests.Go(func() {
				d.expect(&http.Client{}, c.method, c.path, c.body, http.StatusOK, "",
					"X-Forwarded-For", "192.0.2.2")
			})
			end()
			for range admitted {
				if status := <-statuses; status != http.StatusOK {
					t.Errorf("a request within the limit has status %d", status)
				}
			}
		})
	}
}
