package replica_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/uniomq/unio/internal/cluster/replica"
	"github.com/uniomq/unio/internal/testkit/spooltest"
	"github.com/uniomq/unio/internal/testkit/testenv"
	"github.com/uniomq/unio/store"
)

// A machine that is alone commits an entry as soon as it takes its own disk to have it.
func TestAMachineSitsOutWhileItsDiskIsFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		disk := spooltest.New()
		ms := &machines{disk: disk}
		ms.start(t, 1)
		ms.put(t, "key", []byte("before"))
		disk.SetRoom(0)
		done := make(chan error, 1)
		tx := &store.Tx{Wait: true, Done: func(err error) { done <- err }}
		if err := tx.Put("t", "key", []byte("during")); err != nil {
			t.Fatal(err)
		}
		ms.stores[0].Commit(tx)
		r := ms.all[0]
		if err := <-done; err == nil || r.Stalled() == nil || r.Leads() != 0 {
			t.Errorf("the commit returns %v; stalled by %v; %d groups are led",
				err, r.Stalled(), r.Leads())
		}
		disk.SetRoom(-1)
		time.Sleep(4 * time.Second)
		if r.Stalled() != nil || r.Leads() != replica.Groups {
			t.Errorf("stalled by %v; %d groups are led", r.Stalled(), r.Leads())
		}
		ms.put(t, "key", []byte("after"))
		ms.expect(t, 1, "key", []byte("after"))
	})
}

func TestRemovedLogsAreReported(t *testing.T) {
	t.Parallel()
	disk, failed := spooltest.New(), make(chan error, 1)
	r, err := replica.Open(replica.Options{
		ID: 1, Dir: "logs", FS: disk, Failed: func(err error) { failed <- err },
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := disk.RemoveAll("logs"); err != nil {
		t.Fatal(err)
	}
	const want = "the logs in logs have failed: the folder or a file in it was removed"
	if err := testenv.Receive(t, failed); !strings.Contains(err.Error(), want) {
		t.Error(err)
	}
	if err := r.Close(); err != nil {
		t.Error(err)
	}
}
