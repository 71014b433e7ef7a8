//go:build e2e

package disk_test

import (
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/uniomq/unio/store/disk"
	"github.com/uniomq/unio/store/storetest"
)

func TestStoreLosesNothingOnAFaultyDisk(t *testing.T) { storetest.RunFaults(t, newFaultyMachine) }

// member is one of several machines with the same shards.
type member struct{ machine }

func (m member) Open(t *testing.T, r storetest.Replicator) storetest.Replica {
	return openReplica(t, m.fs, r)
}

func (m member) Crash(r *rand.Rand) storetest.ReplicaMachine {
	return member{m.machine.Crash(r).(machine)}
}

func TestReplicasBecomeEqual(t *testing.T) {
	t.Parallel()
	storetest.RunReplicas(t, func() storetest.ReplicaMachine {
		return member{machine{fs: vfs.NewCrashableMem()}}
	}, disk.ErrExport)
}
