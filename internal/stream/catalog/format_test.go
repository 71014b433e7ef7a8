package catalog

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/uniomq/unio/internal/stream/logspec"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// The ids of the logs are a format, too: with other ids a release would remove all messages.
func TestTheStoredDefinitionsLeadToTheSameLogs(t *testing.T) {
	t.Parallel()
	text := bytes.TrimSpace(testenv.ReadFile(t, "testdata/streams-1.json"))
	m, err := managedJSON.Decode(text)
	if err != nil {
		t.Fatal(err)
	}
	again, err := new(codec).Encode(m)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(again, text) {
		t.Errorf("it is written as %s", again)
	}
	now := inForce{managed: m}
	now.list()
	var got strings.Builder
	describe := func(e *Entry, logs ...string) {
		for _, id := range logs {
			fmt.Fprintln(&got, id, e.Filters, e.MaxAge, e.MaxBytes)
			if owner, _ := OwnerOf(id); owner != (Owner{e.Tenant, e.Name, e.Generation}) {
				t.Errorf("%s belongs to %+v", id, owner)
			}
		}
	}
	for _, s := range now.streams {
		describe(&s.Entry, s.Logs...)
	}
	for _, q := range now.queues {
		describe(&q.Entry, q.Log, q.DeadLog)
	}
	if want := string(testenv.ReadFile(t, "testdata/logs-1.txt")); got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}

func TestEachPartitionIsInAnotherRaftGroup(t *testing.T) {
	t.Parallel()
	groups := make(map[byte]bool)
	for _, id := range newStream("s", 0, logspec.StreamDefinition{Partitions: 16}).Logs {
		groups[store.ShardOf(id)%shardGroups] = true
	}
	if len(groups) != 16 {
		t.Errorf("the partitions are in %d groups", len(groups))
	}
}

func TestOnlyALogThatTheDocumentKnewIsObsolete(t *testing.T) {
	t.Parallel()
	c := New(Options{})
	c.current.Store(&inForce{managed: &managed{Generation: 5}})
	for generation, want := range map[uint64]bool{0: false, 1: true, 5: true, 6: false} {
		id := newStream("s", generation, logspec.StreamDefinition{Partitions: 1}).Logs[0]
		if c.Obsolete()(id) != want {
			t.Errorf("%s: want %v", id, want)
		}
	}
}
