package link

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/mqtt"
)

func TestOnlyABacklogPutsOffTheAnswersForLong(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, hasBacklog := range []bool{false, true} {
			a := Answers{subscribedAt: time.Now()}
			a.Expect(hasBacklog)
			for range 3 * maxTraffic / (answerPause / 2) {
				<-time.After(answerPause / 2)
				a.Includes(&mqtt.Publish{Topic: []byte("queued")})
			}
			if a.Includes(&mqtt.Publish{Topic: []byte("state"), Retain: true}) != hasBacklog {
				t.Errorf("wrong result with hasBacklog %v", hasBacklog)
			}
		}
	})
}
