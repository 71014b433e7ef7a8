package ownership

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/store"
)

func TestATransactionOfAnEarlierTermFails(t *testing.T) {
	t.Parallel()
	var shards Shards
	shards.Gain(7)
	earlier := shards.Term(7)
	shards.Lose(7)
	shards.Gain(7)
	var got error
	earlier.Commit(nil, &store.Tx{Done: func(err error) { got = err }})
	if !errors.Is(got, store.ErrNotOwner) {
		t.Errorf("got %v", got)
	}
}

func TestWorkRunsOnceInEachTerm(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shards Shards
		var causes []error
		go shards.RunWhileOwned(t.Context(), 7, func(ctx context.Context) {
			<-ctx.Done()
			causes = append(causes, context.Cause(ctx))
		})
		for range 2 {
			shards.Gain(7)
			synctest.Wait()
			shards.Lose(7)
			synctest.Wait()
		}
		if !slices.Equal(causes, []error{ErrMoved, ErrMoved}) {
			t.Errorf("the work has ended with %v", causes)
		}
	})
}

func TestALoginWaitsForAMoveThatHasBegun(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var shards Shards
		shards.Gain(7)
		term := shards.ExpectLoss([]byte{7})[0]
		time.AfterFunc(time.Second, func() { shards.Lose(7) })
		if err := term.BeginLogin(t.Context()); !errors.Is(err, ErrMoved) {
			t.Errorf("got %v", err)
		}
	})
}
