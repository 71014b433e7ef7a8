package share

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlyThePartyWithoutRoomWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New[string](10)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		for _, key := range []string{"greedy", "quiet"} {
			release, err := s.Acquire(ctx, key, 1000)
			if err != nil {
				t.Fatalf("%s: %v", key, err)
			}
			t.Cleanup(release)
		}
		if _, err := s.Acquire(ctx, "greedy", 1); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("beyond the share: %v", err)
		}
	})
}

func TestIdlePartyIsForgotten(t *testing.T) {
	s := New[int](1)
	release, err := s.Acquire(t.Context(), 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	release()
	if len(s.parties) != 0 {
		t.Errorf("left behind: %v", s.parties)
	}
}
