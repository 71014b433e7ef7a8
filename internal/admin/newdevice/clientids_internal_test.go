package newdevice

import (
	"testing"
	"time"

	"github.com/uniomq/unio/broker"
)

func TestASessionWithoutAUserIsOfTheClientThatAnyNodeHasSeenLast(t *testing.T) {
	t.Parallel()
	ids, device := new(ClientIDs), &broker.Client{ID: "box", Username: "kitchen"}
	earlier, later := time.Unix(1, 0), time.Unix(2, 0)
	for last, want := range map[string]string{"joe": `the user "joe"`, "kitchen": ""} {
		got := ids.otherOwner(device, []holder{
			{IsOrphan: true, LastSeen: earlier, LastUser: "ann"},
			{LastSeen: later, LastUser: last},
			{},
		})
		if got != want {
			t.Errorf("after %s, the session belongs to %q, want %q", last, got, want)
		}
	}
}
