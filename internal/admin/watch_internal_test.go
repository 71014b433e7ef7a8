package admin

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
)

func TestARequestOverTheSocketEndsWithinASecondOfItsAccount(t *testing.T) {
	t.Parallel()
	const name, uid = "54321", 54321 // no user of this machine
	h, err := auth.NewHash(auth.PBKDF2, 1000, []byte("x"))
	if err != nil {
		t.Fatal(err)
	}
	for what, end := range map[string]func(*accounts.Accounts) error{
		"deleted": func(a *accounts.Accounts) error { return a.Delete(name) },
		"demoted": func(a *accounts.Accounts) error { return a.Change(name, accounts.Viewer, nil) },
	} {
		synctest.Test(t, func(t *testing.T) {
			all := accounts.New(nil, nil)
			if err := all.Add(name, accounts.Operator, h); err != nil {
				t.Fatal(err)
			}
			s := &Server{api: &API{o: Options{Accounts: all}}}
			c, p := s.asUser(uid, &Caller{ended: make(chan struct{})})
			if p != nil {
				t.Fatal(p)
			}
			began := time.Now()
			time.AfterFunc(time.Minute, func() { _ = end(all) })
			lost := watch(WithCaller(t.Context(), c), func(ctx context.Context) { <-ctx.Done() })
			if took := time.Since(began) - time.Minute; !lost || took < 0 || took > time.Second/2 {
				t.Errorf("%s: lost is %v, %v later", what, lost, took)
			}
		})
	}
}
