package flow_test

import (
	"testing"

	"github.com/uniomq/unio/internal/lib/format"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
	"github.com/uniomq/unio/store/disk"
)

// saveSpy tells for each save of a stage whether it waits for a sync.
type saveSpy struct {
	*disk.Store
	waits chan bool
}

func (s saveSpy) Commit(tx *store.Tx) {
	for _, c := range tx.Commands {
		if c.Op == store.Put && c.Value.Table == format.FlowStateTable {
			s.waits <- tx.Wait
		}
	}
	s.Store.Commit(tx)
}

func TestOnlyASaveThatWasPromisedWaitsForASync(t *testing.T) {
	t.Parallel()
	waits := make(chan bool, 100)
	s := beginWith(t, t.TempDir(), withMode("silence = '1h'"), func(s *disk.Store) store.Store {
		return saveSpy{s, waits}
	})
	defer s.end()

	s.must(s.broker.Publish(&store.Message{Topic: "in/a", Payload: []byte(`{"n":1}`)}))
	if testenv.Receive(t, waits) {
		t.Error("the save after a message at QoS 0 has waited for a sync")
	}
	s.publishNumbers("in/b", 1)
	if !testenv.Receive(t, waits) {
		t.Error("the save after a message at QoS 1 has not waited for a sync")
	}
}
