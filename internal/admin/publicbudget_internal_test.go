package admin

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/access/auth"
	"github.com/uniomq/unio/internal/admin/accounts"
	"github.com/uniomq/unio/internal/lib/clock"
)

func requestFrom(ctx context.Context, address string) context.Context {
	return context.WithValue(ctx, clientKey{}, &net.TCPAddr{IP: net.ParseIP(address)})
}

// TestAFloodGetsAQuarterOfACoreAndDelaysOthersByTwoPieces runs in virtual time.
func TestAFloodGetsAQuarterOfACoreAndDelaysOthersByTwoPieces(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const piece, length = 20 * time.Millisecond, 10 * time.Second
		b := newPublicBudget("searches", searchCoreShare)
		ctx, stop := context.WithCancel(t.Context())
		var pieces atomic.Int64
		var flood sync.WaitGroup
		for range maxOpenPerAddress {
			flood.Go(func() {
				for {
					leave, err := b.takeTurn(requestFrom(ctx, "192.0.2.1"))
					if err != nil {
						return
					}
					clock.Sleep(ctx, piece)
					pieces.Add(1)
					leave()
				}
			})
		}
		defer flood.Wait()
		defer stop()

		clock.Sleep(ctx, length)
		worked, share := time.Duration(pieces.Load())*piece, length/searchCoreShare
		if worked < share || worked > share+publicCredit {
			t.Errorf("the flood has worked for %v of %v", worked, length)
		}
		before := pieces.Load()
		leave, err := b.takeTurn(requestFrom(ctx, "192.0.2.2"))
		if err != nil {
			t.Fatal(err)
		}
		defer leave()
		// One piece has its turn already, and the flood is first in line for the next one.
		if n := pieces.Load() - before; n > 2 {
			t.Errorf("another address has waited for %d pieces", n)
		}
	})
}

// TestALoginWaitsForEachOtherAddressTwiceAsLongAsItsHash runs in virtual time.
func TestALoginWaitsForEachOtherAddressTwiceAsLongAsItsHash(t *testing.T) {
	t.Parallel()
	a := New(Options{Accounts: accounts.New(func(*auth.Passwords) {}, nil)})
	defer a.Close()
	synctest.Test(t, func(t *testing.T) {
		const hash, addresses = 75 * time.Millisecond, 32
		logIn := func(address string) {
			leave, err := a.loginBudget.takeTurn(requestFrom(t.Context(), address))
			if err != nil {
				t.Error(err)
				return
			}
			clock.Sleep(t.Context(), hash)
			leave()
		}
		var flood sync.WaitGroup
		defer flood.Wait()
		for i := range addresses {
			flood.Go(func() { logIn(fmt.Sprint("192.0.2.", i)) })
		}
		synctest.Wait()
		began := time.Now()
		logIn("198.51.100.1")
		if took := time.Since(began); took > addresses*2*hash {
			t.Errorf("the login has taken %v", took)
		}
	})
}
