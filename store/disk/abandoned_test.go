package disk_test

import (
	"testing"
	"time"

	"github.com/uniomq/unio/internal/lib/clusterlevel"
	"github.com/uniomq/unio/store"
)

func TestTheTimeAtWhichASessionWasAbandonedSurvivesAMessageAndTheNextOwner(t *testing.T) {
	t.Parallel()
	start := time.UnixMilli(1_800_000_000_000)
	for level, want := range map[int]time.Time{
		clusterlevel.AbandonedSessions - 1: {}, // Replicas of earlier releases store no time.
		clusterlevel.AbandonedSessions:     start.Add(time.Hour),
	} {
		m := newReplicated().(replicated)
		// own is an owner that begins some hours after the start.
		own := func(hours time.Duration, use func(store.Session)) {
			s := m.Open(t)
			defer s.Close()
			m.log.s.SetLevel(level)
			var kept store.Session
			startStore(t, s, store.Recovery{
				Now:     start.Add(hours * time.Hour),
				Session: func(found store.Session) error { kept = found; return nil },
			})
			use(kept)
		}
		own(0, func(store.Session) { attached(t, m.log.s, "c") })
		own(1, func(kept store.Session) {
			d := store.Delivery{Message: &store.Message{Topic: "t"}, QoS: 1}
			committed(t, m.log.s, func(tx *store.Tx) { tx.Enqueue(kept.Ref, d, store.Limit{}) })
		})
		own(2, func(kept store.Session) {
			if !kept.AbandonedAt.Equal(want) || !kept.ExpiresAt.IsZero() {
				t.Errorf("level %d: got %+v, want %v", level, kept, want)
			}
			attached(t, m.log.s, "c")
			committed(t, m.log.s, func(tx *store.Tx) {
				tx.Detach(kept.Ref, start.Add(2*time.Hour), store.ExpiryNever, time.Time{})
			})
		})
		own(3, func(kept store.Session) {
			if !kept.AbandonedAt.IsZero() {
				t.Errorf("level %d: the time has survived a connection: %+v", level, kept)
			}
		})
	}
}
